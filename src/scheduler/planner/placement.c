/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/placement.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/planner/global.h"
#include "scheduler/planner/groups.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/images.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/constraints.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/stock.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/written_files.h"
#include "services/spec/authority.h"
#include "services/spec/spec_storage.h"
#include "services/spec/spec_subpaths.h"
#include "wire/container_values.h"
#include "wire/resources_use.h"
#include "wire/task_labels.h"

static bool scalar_is(const double *scalar, const char *text) {
    char *end;
    return strtod(text, &end) == *scalar && !*end;
}

const char *placement_spec_unmet(const Conclave__Services__Spec *spec, const struct agent *agent) {
    const char *broken = constraints_unmet(spec, agent, scalar_is);
    return broken || !spec->n_rules ? broken : rules_unmet(spec, agent);
}

const char *placement_unmet(const struct version *version, const struct agent *agent) {
    return placement_spec_unmet(version->parsed, agent);
}

bool placement_states_size(const struct policy *policy) {
    struct resources_need usual;
    CHECK(resources_need_of(NULL, 0, &usual, NULL) == 0);
    const struct resources_size a = resources_size(&usual.amounts), b = resources_size(&policy->need.amounts);
    resources_need_done(&usual);
    return memcmp(&a, &b, sizeof a) != 0;
}

uint64_t placement_constraints_hash(const Conclave__Services__Spec *spec) {
    uint64_t hash = 0;
    for (size_t i = 0; i < spec->n_constraints + spec->n_rules; i++) {
        const char *text = i < spec->n_constraints ? spec->constraints[i] : spec->rules[i - spec->n_constraints];
        const uint64_t words[] = {hash, hash64_of(text, strlen(text))};
        hash = hash64_of(words, sizeof words) | 1;
    }
    return hash;
}

/* Copies that have their home on one machine do not keep room from each other, or two could wait for ever. */
static const char *free_short(const struct state *state, const struct version *version, const struct agent *agent,
                              const struct task *leaving) {
    const struct resources_need *need = &version->policy.need;
    struct resources free_now = {0};
    agent_free_resources(agent, &free_now);
    resources_keep_for(&free_now, service_role(state, state_service(state, version->service)));
    if (!agent_has_volume_of(state, agent, version)) pinned_slots_subtract(state, agent, &free_now);
    if (leaving && leaving->holds && !agent_overcommitted(agent)) {
        struct resources freed = task_resources(leaving);
        (void)resources_add(&free_now, &freed);
        resources_done(&freed);
    }
    const char *missing = resources_need_short(need, &free_now);
    resources_done(&free_now);
    return missing;
}

/* Returns what the version could not have even on the idle agent, because it is reserved for others; or NULL. */
static const char *reserved_short(const struct state *state, const struct version *version, const struct agent *agent) {
    struct resources own = {0};
    if (resources_empty(&agent->stock)) return NULL;
    resources_copy(&own, &agent->stock);
    resources_keep_for(&own, service_role(state, state_service(state, version->service)));
    const char *missing = resources_need_short(&version->policy.need, &own);
    resources_done(&own);
    return missing;
}

static bool asks_for_replication(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_replicated; i++)
        if (!strstr(spec->replicated[i], ":false")) return true;
    return false;
}

/* A rehearsal would write to the files of the original cluster. */
static const struct placement rehearsal_misfit = {MISFIT_CONSTRAINT, "no shared storage in a rehearsal"};

static bool rehearsal_forbids(const struct state *state, const Conclave__Services__Spec *spec) {
    return (spec->n_storage || spec->n_shared_paths) && state_is_rehearsal(state);
}

const char ABILITY_REPLICATE[] = "replicate a volume";

/* Returns what the version needs and the agent cannot do, or NULL. Any agent can pull a digest from a registry. */
static const char *ability_missing(const Conclave__Services__Spec *spec, bool pinned, const struct agent *agent) {
    const char *signal = spec->stop_signal, *scope = spec->stop_scope;
    if (spec->n_storage && !(agent->capabilities & CAPABILITY_MOUNTS_STORAGE)) return "mount shared storage";
    if (spec->n_subpaths && !(agent->capabilities & CAPABILITY_MOUNTS_SUBPATHS)) return "mount a path inside a volume";
    if (spec->proxy && !(agent->capabilities & CAPABILITY_SERVES_PROXY)) return "give the proxy its routes";
    if (spec->exclusive && !(agent->capabilities & CAPABILITY_HOLDS_LEASES)) return "run an exclusive copy";
    if (spec->one_off && !(agent->capabilities & CAPABILITY_AWAITS_CLIENTS)) return "run a one-off command";
    if (!(agent->capabilities & (CAPABILITY_REPLICATES | CAPABILITY_SHARES_KERNEL)) && asks_for_replication(spec))
        return ABILITY_REPLICATE;
    if (image_is_pushed(spec->image) && !(agent->capabilities & CAPABILITY_KEEPS_IMAGES)) return "run a pushed image";
    if (spec->confined && !(agent->capabilities & CAPABILITY_CONFINES)) return "confine an image";
    if ((spec->n_networks || spec->network_of) && !(agent->capabilities & CAPABILITY_JOINS_NETWORKS))
        return "join a stack network";
    if (spec->ports_local && !(agent->capabilities & CAPABILITY_OPENS_LOCAL_PORTS))
        return "open a port outside its port ranges";
    if (pinned && image_disk_path(spec->image) && !agent_pins_images(agent))
        return "verify the digest of a local image";
    const Conclave__Services__Health *health = spec->health;
    bool of_stack = spec->n_options || spec->n_no_copy || (health && health->of_image);
    if (of_stack && !(agent->capabilities & CAPABILITY_RUNS_STACKS)) return "run the services of a stack";
    if (!(agent->capabilities & CAPABILITY_RUNS_STACKS) && (spec->n_parameters || (health && health->n_also)))
        return spec->n_parameters ? "support all Docker options" : "run multiple health checks";
    if ((spec_secret(spec, 0) || spec->pull_secret) && !(agent->capabilities & CAPABILITY_HOLDS_SECRETS))
        return "support secrets";
    if (agent->capabilities & CAPABILITY_ANY_STOP_SIGNAL) return NULL;
    if (scope && label_scope(scope) == SCOPE_FIRST) return "signal only the main process";
    return signal && !label_signal_released(signal) ? "send this stop_signal" : NULL;
}

/* A version that asks for encryption meets a cluster without it only after a rollback. */
static struct placement encryption_obstacle(const struct state *state, const Conclave__Services__Spec *spec,
                                            const struct agent *agent) {
    if (!state_config(state)->encryption)
        return spec->encrypted ? (struct placement){MISFIT_UNENCRYPTED, "while the encryption setting is off"}
                               : (struct placement){MISFIT_NONE, NULL};
    if (agent->capabilities & CAPABILITY_ENCRYPTS) return (struct placement){MISFIT_NONE, NULL};
    if (!(agent->capabilities & CAPABILITY_KNOWS_ENCRYPTION)) return (struct placement){MISFIT_TOO_OLD, "encrypt"};
    return (struct placement){MISFIT_UNENCRYPTED, "without the wireguard kernel module or wireguard-go"};
}

/* A service that becomes global still starts copies of its old version. Two of those on one machine would make the
 * service grow beyond its machines, and leave no machine for a copy of the new version. */
static uint32_t copies_per_machine_max(const struct state *state, const struct version *version) {
    const struct service *service = state_service(state, version->service);
    bool is_in_use = service && version->slots > 0;
    return is_in_use && service_is_global(state, service) ? 1 : version->policy.max_per_machine;
}

struct placement placement_beside(const struct state *state, const struct version *version, const struct agent *agent,
                                  int more) {
    uint32_t most = copies_per_machine_max(state, version);
    const struct obstacle obstacle = volumes_obstacle(state, version, agent);
    const char *missing = ability_missing(version->parsed, *version->digest, agent);
    if (!missing && !(agent->capabilities & CAPABILITY_KEEPS_FILES) && version_has_kept_files(state, version))
        missing = "persist a writable file mount";
    if (agent_is_remote(state, agent) && !version->policy.roams && !agent_has_volume_of(state, agent, version))
        return (struct placement){MISFIT_REMOTE, NULL};
    if (rehearsal_forbids(state, version->parsed)) return rehearsal_misfit;
    if (missing) return (struct placement){MISFIT_TOO_OLD, missing};
    if (obstacle.kind == OBSTACLE_UNREPORTED) return (struct placement){MISFIT_TOO_OLD, "support persistent volumes"};
    if (obstacle.kind == OBSTACLE_EPHEMERAL) return (struct placement){MISFIT_EPHEMERAL, NULL};
    if (obstacle.kind != OBSTACLE_NONE)
        return (struct placement){MISFIT_VOLUME,
                                  obstacle.volume ? obstacle.volume->name : version_first_volume(version)};
    if (version->parsed->n_networks) {
        const struct placement unencrypted = encryption_obstacle(state, version->parsed, agent);
        if (unencrypted.misfit != MISFIT_NONE) return unencrypted;
        if (!copy_address_left(state, agent)) return (struct placement){MISFIT_NO_ADDRESS, NULL};
    }
    if (!guest_may_start(state, version, agent)) return (struct placement){MISFIT_NO_HOST, version->parsed->network_of};
    const struct service *rival = local_port_rival(state, version, agent);
    if (rival) return (struct placement){MISFIT_PORT_IN_USE, rival->name};
    if (most && service_copies_on(state_service(state, version->service), agent->number) + more >= most)
        return (struct placement){MISFIT_PER_MACHINE, NULL};
    return (struct placement){MISFIT_NONE, NULL};
}

static struct placement judge(const struct state *state, const struct version *version, const struct agent *agent,
                              bool drained, bool ready, const struct task *leaving) {
    const char *what;
    if (agent->down) return (struct placement){MISFIT_DOWN, NULL};
    if (agent->status != AGENT_ACTIVE) return (struct placement){MISFIT_UNREACHABLE, NULL};
    if ((what = placement_unmet(version, agent))) return (struct placement){MISFIT_CONSTRAINT, what};
    if ((what = resources_need_short(&version->policy.need, &agent->total)))
        return (struct placement){MISFIT_TOO_SMALL, what};
    if (drained) return (struct placement){MISFIT_DRAINED, NULL};
    const struct placement beside = placement_beside(state, version, agent, leaving ? -1 : 0);
    if (beside.misfit != MISFIT_NONE) return beside;
    if ((what = reserved_short(state, version, agent))) return (struct placement){MISFIT_RESERVED, what};
    if ((what = free_short(state, version, agent, leaving))) return (struct placement){MISFIT_FULL, what};
    return (struct placement){ready ? MISFIT_NONE : MISFIT_NOT_READY, NULL};
}

struct placement placement_judge(const struct state *state, const struct version *version, const struct agent *agent,
                                 bool ready, const struct task *leaving) {
    return judge(state, version, agent, agent_drains(agent), ready, leaving);
}

/* ---- batches ---- */

static const char *batch_ability_missing(const struct batch *batch, const struct agent *agent) {
    if (batch->identity && !(agent->capabilities & CAPABILITY_GIVES_IDENTITY)) return "give a job an identity";
    if (batch->environment.len && !(agent->capabilities & CAPABILITY_HOLDS_SECRETS)) return "support secrets";
    return ability_missing(batch->parsed->spec, false, agent);
}

/* Nobody knows how long a task without a time limit takes, so it stays away from when the copies of services leave. */
static enum misfit maintenance_misfit(uint64_t limit_ms, const struct agent *agent, uint64_t wall_ms) {
    if (!limit_ms) return agent->vacating ? MISFIT_VACATING : MISFIT_NONE;
    return agent->scheduled && time_add(wall_ms, limit_ms) > window_wall_ms(agent->start_ns) ? MISFIT_WINDOW
                                                                                             : MISFIT_NONE;
}

struct placement placement_batch_beside(const struct state *state, const struct batch *batch, const struct agent *agent,
                                        uint64_t wall_ms) {
    const char *missing = batch_ability_missing(batch, agent);
    const enum misfit maintenance = maintenance_misfit(batch_time_limit_ms(batch), agent, wall_ms);
    if (maintenance != MISFIT_NONE) return (struct placement){maintenance, NULL};
    if (rehearsal_forbids(state, batch->parsed->spec)) return rehearsal_misfit;
    if (!batch->policy.roams && agent_is_remote(state, agent)) return (struct placement){MISFIT_REMOTE, NULL};
    return (struct placement){missing ? MISFIT_TOO_OLD : MISFIT_NONE, missing};
}

uint64_t placement_batch_traits(const struct batch *batch) {
    uint64_t traits = batch->policy.roams;
    for (unsigned bit = 0; bit < 32; bit++) {
        const struct agent lacking = {.capabilities = ~(UINT32_C(1) << bit)};
        traits = traits << 1 | (batch_ability_missing(batch, &lacking) != NULL);
    }
    return traits;
}

static struct placement batch_capacity_judge(const struct state *state, const struct batch *batch,
                                             const struct agent *agent) {
    struct resources room = {0};
    uint32_t most = batch->policy.max_per_machine, count = 0;
    for (const struct task *task = agent_task_first(agent); most && task; task = agent_task_after(agent, task))
        count += bits_has(&batch->tasks, task->number);
    if (most && count >= most) return (struct placement){MISFIT_PER_MACHINE, NULL};
    resources_copy(&room, agent_stock(agent));
    resources_keep_for(&room, batch_role(state, batch));
    struct placement why = {MISFIT_RESERVED, resources_need_short(&batch->policy.need, &room)};
    if (!why.what) {
        agent_free_resources(agent, &room);
        resources_keep_for(&room, batch_role(state, batch));
        pinned_slots_subtract(state, agent, &room);
        why.what = resources_need_short(&batch->policy.need, &room);
        why.misfit = why.what ? MISFIT_FULL : MISFIT_NONE;
    }
    resources_done(&room);
    return why;
}

struct placement placement_of_batch(const struct state *state, const struct batch *batch, const struct agent *agent,
                                    bool ready, uint64_t wall_ms) {
    const char *what;
    if (agent->down) return (struct placement){MISFIT_DOWN, NULL};
    if (agent->status != AGENT_ACTIVE) return (struct placement){MISFIT_UNREACHABLE, NULL};
    if ((what = placement_spec_unmet(batch->parsed->spec, agent))) return (struct placement){MISFIT_CONSTRAINT, what};
    if ((what = resources_need_short(&batch->policy.need, &agent->total)))
        return (struct placement){MISFIT_TOO_SMALL, what};
    if (agent_drains(agent)) return (struct placement){MISFIT_DRAINED, NULL};
    struct placement why = placement_batch_beside(state, batch, agent, wall_ms);
    if (why.misfit == MISFIT_NONE) why = batch_capacity_judge(state, batch, agent);
    return why.misfit == MISFIT_NONE && !ready ? (struct placement){MISFIT_NOT_READY, NULL} : why;
}

/* ---- homes ---- */

static const struct task *last_task(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    for (; slot; slot = service->job ? service_slot_before(service, slot) : NULL) {
        uint64_t number = slot->old_task ? slot->old_task : slot->task ? slot->task : slot->end0;
        if (number) return state_task(state, number);
    }
    return NULL;
}

struct home placement_home(const struct state *state, const struct slot *slot) {
    const struct version *version = state_version(state, slot->version);
    if (state_keeps_volumes(state)) return sharing_home(state, slot);
    const struct task *last = version->policy.writes ? last_task(state, slot) : NULL;
    const struct agent *agent = last ? state_agent(state, last->agent) : NULL;
    if (!agent || agent_given_up(agent) || placement_unmet(version, agent) ||
        resources_need_short(&version->policy.need, &agent->total))
        return (struct home){.kind = HOME_ANY};
    return (struct home){.kind = HOME_AT, .agent = agent, .claimed = true};
}

struct placement placement_of_slot(const struct state *state, const struct slot *slot, const struct agent *agent,
                                   bool ready, const struct task *leaving) {
    bool drained = agent_drains(agent) && !slot_returns_to_drained(state, slot, agent);
    return judge(state, state_version(state, slot->version), agent, drained, ready, leaving);
}

struct placement placement_at_home(const struct state *state, const struct slot *slot, const struct home *home,
                                   bool ready) {
    const struct task *old = state_task(state, slot->old_task);
    if (!home->agent) return (struct placement){MISFIT_UNREACHABLE, NULL};
    return placement_of_slot(state, slot, home->agent, ready, old && old->agent == home->agent->number ? old : NULL);
}

struct placement placement_without_volumes(const struct state *state, const struct version *version,
                                           const struct agent *agent) {
    const char *what;
    if ((what = placement_unmet(version, agent))) return (struct placement){MISFIT_CONSTRAINT, what};
    if ((what = resources_need_short(&version->policy.need, &agent->total)))
        return (struct placement){MISFIT_TOO_SMALL, what};
    if (agent_is_remote(state, agent) && !version->policy.roams) return (struct placement){MISFIT_REMOTE, NULL};
    if ((what = ability_missing(version->parsed, *version->digest, agent)))
        return (struct placement){MISFIT_TOO_OLD, what};
    if ((what = reserved_short(state, version, agent))) return (struct placement){MISFIT_RESERVED, what};
    if ((what = free_short(state, version, agent, NULL))) return (struct placement){MISFIT_FULL, what};
    return (struct placement){MISFIT_NONE, NULL};
}

static struct placement holders_judge(const struct state *state, const struct volume *volume, const struct agent *agent,
                                      bool ignores_directories, const struct service **ret_service) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        const struct service *service = slot ? state_service(state, slot->service) : NULL;
        const struct version *version = service ? state_version(state, service->version) : NULL;
        if (!version || !policy_mount(&version->policy, volume->name)) continue;
        bool stands_by =
            volume_replicated(volume) || volumes_obstacle(state, version, agent).kind == OBSTACLE_SECONDARY;
        struct placement why = stands_by || ignores_directories ? placement_without_volumes(state, version, agent)
                                                                : placement_judge(state, version, agent, true, NULL);
        if (why.misfit == MISFIT_NONE || (why.misfit == MISFIT_FULL && service->stopped)) continue;
        *ret_service = service;
        return why;
    }
    return (struct placement){MISFIT_NONE, NULL};
}

static bool is_barred(const struct state *state, const struct volume *v, const struct agent *agent,
                      bool ignores_directories) {
    return volume_is_path(v) || (!ignores_directories && state_volume_at(state, v->role, v->name, agent->uuid)) ||
           volume_arriving_at(state, v->role, v->name, agent) || volume_task_on(state, v, agent, NULL);
}

static struct placement movers_judge(const struct state *state, const struct volume *volume, const struct agent *agent,
                                     bool ready, bool ignores_directories, const struct service **ret_service) {
    const struct volume *movers[VOLUMES_MOVING_MAX];
    struct placement why = {MISFIT_NONE, NULL};
    *ret_service = NULL;
    if (agent->status != AGENT_ACTIVE) return (struct placement){MISFIT_UNREACHABLE, NULL};
    if (agent_drains(agent)) return (struct placement){MISFIT_DRAINED, NULL};
    if (!agent_keeps_volumes(agent)) return (struct placement){MISFIT_TOO_OLD, "support persistent volumes"};
    if (agent->ephemeral) return (struct placement){MISFIT_EPHEMERAL, NULL};
    for (uint32_t i = 0, count = volume_companions(state, volume, movers); i < count && why.misfit == MISFIT_NONE; i++)
        why = is_barred(state, movers[i], agent, ignores_directories)
                  ? (struct placement){MISFIT_VOLUME, movers[i]->name}
                  : holders_judge(state, movers[i], agent, ignores_directories, ret_service);
    return why.misfit == MISFIT_NONE && !ready ? (struct placement){MISFIT_NOT_READY, NULL} : why;
}

struct placement placement_of_volume(const struct state *state, const struct volume *volume, const struct agent *agent,
                                     bool ready, const struct service **ret_service) {
    return movers_judge(state, volume, agent, ready, false, ret_service);
}

struct placement placement_of_volume_once_cleared(const struct state *state, const struct volume *volume,
                                                  const struct agent *agent, bool ready,
                                                  const struct service **ret_service) {
    return movers_judge(state, volume, agent, ready, true, ret_service);
}

struct placement placement_of_standby(const struct state *state, const struct volume *volume, const struct agent *agent,
                                      const struct service **ret_service) {
    const struct service *unused;
    if (ret_service) *ret_service = NULL;
    if (agent->down) return (struct placement){MISFIT_DOWN, NULL};
    if (agent->status != AGENT_ACTIVE) return (struct placement){MISFIT_UNREACHABLE, NULL};
    if (!agent_replicates(agent)) return (struct placement){MISFIT_TOO_OLD, ABILITY_REPLICATE};
    if (agent->ephemeral) return (struct placement){MISFIT_EPHEMERAL, NULL};
    return holders_judge(state, volume, agent, false, ret_service ? ret_service : &unused);
}

uint64_t placement_flees(const struct state *state, const struct slot *slot) {
    const struct task *copy = state_task(state, slot->old_task ? slot->old_task : slot->task);
    const struct agent *agent = copy ? state_agent(state, copy->agent) : NULL;
    if (!agent || !agent->vacating || (slot->old_task && slot->old_version != slot->version)) return 0;
    if (state_version(state, slot->version)->parsed->global) return 0;
    return (agent->drained && !agent->keep_copies) || agent->shutdown_wall_ms ? 0 : window_wall_ms(agent->start_ns);
}

bool placement_shelters(const struct agent *agent, uint64_t flees_ms) {
    return !agent->vacating || window_wall_ms(agent->start_ns) > flees_ms;
}

bool placement_awaits_return(const struct state *state, const struct task *unreachable, const struct agent *agent,
                             uint64_t cluster_ms) {
    uint64_t back_ms = agent->back_cluster_ms;
    return back_ms && back_ms >= state_agent(state, unreachable->agent)->away_cluster_ms &&
           cluster_ms < time_add(back_ms, state_config(state)->agent_timeout_ms);
}
