/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/homes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/state/constraints.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/host_paths.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/ties.h"
#include "scheduler/state/volumes/written_files.h"
#include "services/spec/spec_one_off.h"

/* ---- where ---- */

struct search {
    const struct state *state;
    const struct service *service;
    const struct version *version;
    const char *role;
    struct home home;
};

const struct service *volume_foreign_writer(const struct state *state, const struct volume *volume,
                                            const char *source) {
    const struct service *oldest = NULL;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        const struct service *other = slot ? state_service(state, slot->service) : NULL;
        if (!other || other->removed || strcmp(other->source, source) == 0) continue;
        const struct spec_mount *mount = policy_mount(&state_version(state, other->version)->policy, volume->name);
        if (mount && mount->writes && (!oldest || other->number < oldest->number)) oldest = other;
    }
    return oldest;
}

static bool same_home(const struct volume *a, const struct volume *b) {
    return memcmp(a->home, b->home, sizeof a->home) == 0;
}

static void home_add(struct search *s, const struct volume *volume, bool claimed) {
    if (s->home.kind == HOME_ANY) {
        s->home = (struct home){.kind = HOME_AT, .volume = volume, .claimed = claimed};
    } else if (s->home.kind == HOME_AT && !same_home(s->home.volume, volume)) {
        s->home.kind = HOME_APART;
        s->home.other = volume;
    }
}

static bool is_candidate(const struct search *s, const struct spec_mount *mount, const struct volume *volume) {
    return volume_current(volume) && !(mount->writes && volume_foreign_writer(s->state, volume, s->service->source));
}

/* Whether the machine that other volumes have decided on has this one too. */
static bool lies_at_home(const struct search *s, const struct spec_mount *mount) {
    if (s->home.kind != HOME_AT) return false;
    const struct volume *volume = state_volume_at(s->state, s->role, mount->name, s->home.volume->home);
    return volume && volume_current(volume);
}

static void single_follow(struct search *s, const struct spec_mount *mount) {
    const struct volume_list *family = state_family(s->state, s->role, mount->name);
    const struct volume *first = NULL, *second = NULL, *held = NULL;
    uint32_t held_count = 0;
    for (const struct volume *v = NULL; held_count < 2 && (v = family_after(family, v));) {
        if (!is_candidate(s, mount, v)) continue;
        if (first && !second) second = v;
        if (!first) first = v;
        if (v->holders) held = v;
        held_count += v->holders > 0;
    }
    if (first && !second)
        home_add(s, first, false);
    else if (second && mount->writes)
        s->home = (struct home){.kind = HOME_CHOICE, .volume = first, .other = second};
    else if (held_count == 1)
        home_add(s, held, false);
}

static bool claimed_by(const struct volume *volume, const char *service) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));)
        if (strcmp(claim->service, service) == 0) return true;
    return false;
}

/* A dormant claim of the same service keeps its volume for the slot that it names. */
static void idle_follow(struct search *s, const struct spec_mount *mount) {
    const struct volume_list *family = state_family(s->state, s->role, mount->name);
    for (const struct volume *v = NULL; family && family->idle && (v = family_after(family, v));)
        if (volume_current(v) && !v->holders && !claimed_by(v, s->service->name)) {
            home_add(s, v, false);
            return;
        }
}

static const struct volume *claimed_volume(const struct search *s, const struct slot *slot,
                                           const struct spec_mount *mount) {
    const struct claim *claim =
        state_claim(s->state, s->role, mount->name, s->service->name, claim_index(s->service, slot));
    const struct volume *volume = claim ? state_volume(s->state, claim->volume) : NULL;
    /* While the claim was dormant, the service of another file may have taken the volume over. */
    return volume && (claim->slot || volume_is_path(volume) || is_candidate(s, mount, volume)) ? volume : NULL;
}

/* Members of a cluster often have one path, each on the machine that its constraint names. */
static bool may_follow(const struct search *s, const struct volume *volume) {
    const struct agent *agent = volume_agent(s->state, volume);
    return !agent || !constraints_unmet(s->version->parsed, agent, scalar_is_decimal);
}

/* A writer also finds the data of a stack that is down, as after a change of the stack's name. */
static void path_follow(struct search *s, const struct spec_mount *mount) {
    bool known = false;
    for (const struct volume *v = NULL; (v = path_home_after(s->state, s->role, s->service->source, mount->name, v));) {
        known = true;
        if (may_follow(s, v) && !lies_at_home(s, &(struct spec_mount){.name = v->name})) home_add(s, v, false);
    }
    const struct volume_list *family = state_family(s->state, s->role, mount->name);
    const struct volume *only = family && family->count == 1 ? family_after(family, NULL) : NULL;
    if (!known && mount->writes && s->home.kind == HOME_ANY && only && !only->holders && may_follow(s, only))
        home_add(s, only, false);
}

/* Returns the agent of one of the service's copies if the slot's own could start there, or NULL. */
static const struct agent *agent_beside(const struct search *s, const struct service *other) {
    const struct slot *slot = other->job ? service_slot_last(other) : service_slot_after(other, NULL);
    const struct task *task = slot ? state_task(s->state, slot->task ? slot->task : slot->old_task) : NULL;
    const struct agent *agent = task ? state_agent(s->state, task->agent) : NULL;
    if (!agent || agent->status != AGENT_ACTIVE || agent_drains(agent)) return NULL;
    bool fits = !constraints_unmet(s->version->parsed, agent, scalar_is_decimal) &&
                !resources_need_short(&s->version->policy.need, &agent->total) &&
                volumes_obstacle(s->state, s->version, agent).kind == OBSTACLE_NONE;
    return fits ? agent : NULL;
}

/* Goes to a volume or a path that the other service needs, if one exists. */
static void service_follow(struct search *s, const struct service *other) {
    const struct policy *policy = &state_version(s->state, other->version)->policy;
    for (uint32_t i = 0; i < policy->mount_count && s->home.kind == HOME_ANY; i++) {
        const struct spec_mount read = {.name = policy->mounts[i].name};
        if (is_host_path(read.name))
            path_follow(s, &read);
        else if (policy->mounts[i].shared || service_single(other))
            single_follow(s, &read);
        if (s->home.kind != HOME_ANY && (s->home.kind != HOME_AT || !may_follow(s, s->home.volume)))
            s->home = (struct home){.kind = HOME_ANY};
    }
}

static bool writes_path(const struct policy *policy) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].writes && is_host_path(policy->mounts[i].name)) return true;
    return false;
}

/* A copy that runs is moved only for its guests, which could start nowhere else. */
static void ties_follow(struct search *s, const struct slot *slot) {
    const struct policy *policy = &s->version->policy;
    bool runs = slot->task && !copy_unreachable(s->state, slot->task);
    bool joins = !runs && writes_path(policy) && !s->version->parsed->network_of;
    const struct agent *beside = NULL;
    struct ties ties;
    if (runs && !policy->hosts) return;
    ties_init(&ties, s->state, s->service);
    for (const struct service *other; s->home.kind == HOME_ANY && (other = ties_next(&ties));) {
        if (other != s->service && (!runs || service_is_guest_of(s->state, other, s->service)))
            service_follow(s, other);
        if (joins && !beside) beside = agent_beside(s, other);
    }
    ties_done(&ties);
    if (s->home.kind == HOME_ANY && beside) s->home = (struct home){.kind = HOME_AT, .agent = beside};
}

struct home slot_home(const struct state *state, const struct slot *slot) {
    const struct version *version = state_version(state, slot->version);
    const struct policy *policy = &version->policy;
    if (!policy_has_home(policy) || !state_keeps_volumes(state)) return (struct home){.kind = HOME_ANY};
    struct search s = {.state = state, .service = state_service(state, slot->service), .version = version};
    const struct spec_mount *end = policy->mounts ? policy->mounts + policy->mount_count : NULL;
    s.role = service_role(state, s.service);
    for (const struct spec_mount *mount = policy->mounts; mount != end; mount++) {
        const struct volume *claimed = claimed_volume(&s, slot, mount);
        if (claimed) home_add(&s, claimed, true);
    }
    for (const struct spec_mount *mount = policy->mounts; mount != end && s.home.kind <= HOME_AT; mount++) {
        if (claimed_volume(&s, slot, mount) || lies_at_home(&s, mount)) continue;
        if (is_host_path(mount->name))
            path_follow(&s, mount);
        else if (service_single(s.service) || mount->shared)
            single_follow(&s, mount);
        else if (mount->writes && s.home.kind == HOME_ANY)
            idle_follow(&s, mount);
    }
    const Conclave__Services__Spec *spec = version->parsed;
    for (size_t i = 0; i < spec->n_beside && s.home.kind == HOME_ANY; i++)
        single_follow(&s, &(struct spec_mount){.name = spec->beside[i]});
    if (s.home.kind == HOME_ANY && spec->stack && state_keeps_paths(state)) ties_follow(&s, slot);
    if (s.home.kind == HOME_AT && s.home.volume) s.home.agent = volume_agent(state, s.home.volume);
    return s.home;
}

const struct volume *volume_mounted_on(const struct state *state, const struct service *service,
                                       const struct spec_mount *mount, const struct agent *agent) {
    const char *role = service_role(state, service);
    const struct volume *v = state_volume_at(state, role, mount->name, agent->uuid);
    if (!is_host_path(mount->name)) return v && volume_current(v) ? v : NULL;
    for (v = NULL; (v = path_home_after(state, role, service->source, mount->name, v));)
        if (volume_agent(state, v) == agent) break;
    return v;
}

/* ---- when ---- */

static const char *role_of(const struct state *state, const struct version *version) {
    return service_role(state, state_service(state, version->service));
}

const struct volume *volume_arriving_at(const struct state *state, const char *role, const char *name,
                                        const struct agent *agent) {
    const struct volume *v = NULL;
    while ((v = state_moving_after(state, v)))
        if (memcmp(v->target, agent->uuid, sizeof v->target) == 0 && !strcmp(v->name, name) && !strcmp(v->role, role))
            break;
    return v;
}

static bool may_add_volumes(const struct state *state, const struct agent *agent, uint32_t volumes) {
    const struct volume_list *neighbours = state_volumes_of(state, agent);
    return (neighbours ? neighbours->count : 0) + volumes <= AGENT_VOLUMES_MAX &&
           state_volume_count(state) + volumes <= STATE_VOLUMES_MAX;
}

static bool is_usable(const struct state *state, const struct volume *volume) {
    return volume->phase == VOLUME_KEPT || (volume->phase == VOLUME_MOVING && !move_is_due(state, volume->move));
}

struct obstacle volumes_obstacle(const struct state *state, const struct version *version, const struct agent *agent) {
    const struct policy *policy = &version->policy;
    uint32_t new_volumes = 0, new_replicated = 0;
    if (!state_keeps_volumes(state)) return (struct obstacle){OBSTACLE_NONE, NULL};
    if (policy->mount_count == 0)
        return (struct obstacle){version_volumes_full(state, version, 0, NULL) ? OBSTACLE_QUOTA : OBSTACLE_NONE, NULL};
    const char *role = role_of(state, version);
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        const struct volume *volume = state_volume_at(state, role, mount->name, agent->uuid), *other;
        if ((volume || mount->writes) && !agent_keeps_volumes(agent))
            return (struct obstacle){OBSTACLE_UNREPORTED, volume};
        if (agent->ephemeral && (volume ? !volume->claim_count : mount->writes))
            return (struct obstacle){OBSTACLE_EPHEMERAL, volume};
        if (volume && volume_persistent(volume)) return (struct obstacle){OBSTACLE_PERSISTENT, volume};
        const unsigned blockers = volume ? volume_blockers(volume, VOLUME_TO_START) : 0;
        if (blockers & ACTIVITY(HELD)) return (struct obstacle){OBSTACLE_HELD, volume};
        if (volume && !is_usable(state, volume)) return (struct obstacle){OBSTACLE_PHASE, volume};
        if (blockers & ACTIVITY(UNCONFIRMED)) return (struct obstacle){OBSTACLE_UNCONFIRMED, volume};
        if ((other = volume_standing_by(state, role, mount->name, agent)))
            return (struct obstacle){OBSTACLE_SECONDARY, other};
        if (volume && (other = volume_awaits_seal(state, volume))) return (struct obstacle){OBSTACLE_UNSEALED, other};
        if ((other = volume_arriving_at(state, role, mount->name, agent)))
            return (struct obstacle){OBSTACLE_ARRIVING, other};
        new_volumes += !volume && mount->writes;
        new_replicated += mount->replicated_bytes && mount->writes && !(volume && volume_replicated(volume));
    }
    if (new_replicated && state_replicated_count(state) + new_replicated > STATE_REPLICATED_MAX)
        return (struct obstacle){OBSTACLE_REPLICATED_MAX, NULL};
    if (quota_replicated_full(state, role, version_replicated_growth(state, version, agent)))
        return (struct obstacle){OBSTACLE_DISK_LIMIT, NULL};
    if (version_volumes_full(state, version, new_volumes, NULL)) return (struct obstacle){OBSTACLE_QUOTA, NULL};
    return (struct obstacle){
        new_volumes && !may_add_volumes(state, agent, new_volumes) ? OBSTACLE_LIMIT : OBSTACLE_NONE, NULL};
}

bool slot_writes_alone(const struct state *state, const struct slot *slot) {
    return state_version(state, slot->version)->policy.writes &&
           !service_rollout(state, state_service(state, slot->service))->overlaps;
}

static bool write_one_volume(const struct policy *a, const struct policy *b) {
    for (uint32_t i = 0; i < a->mount_count; i++) {
        const struct spec_mount *other = a->mounts[i].writes ? policy_mount(b, a->mounts[i].name) : NULL;
        if (other && other->writes) return true;
    }
    return false;
}

/* A one-off job writes alone, unless it was told otherwise. That holds whichever of the two comes first. */
static bool is_rival(const struct state *state, const struct version *own, const struct task *task) {
    const Conclave__Services__OneOff *mine = own->parsed->one_off;
    const struct version *other = mine || strstr(task->id, ONE_OFF_INFIX) ? copy_version(state, task) : NULL;
    const Conclave__Services__OneOff *theirs = other ? other->parsed->one_off : NULL;
    if (!other || (!mine && !theirs) || (mine && mine->shares_volumes) || (theirs && theirs->shares_volumes))
        return false;
    return !strcmp(role_of(state, own), role_of(state, other)) && write_one_volume(&own->policy, &other->policy);
}

/* A lost task may have left its slot, or outlived its service. Its id still tells whose it was. */
const struct task *slot_earlier_writer(const struct state *state, const struct slot *slot, const struct agent *agent) {
    const struct service *service = state_service(state, slot->service);
    char prefix[STATE_ID_MAX + 1];
    if (!state_version(state, slot->version)->policy.writes) return NULL;
    size_t len =
        (size_t)(service->job ? snprintf(prefix, sizeof prefix, "%s.", service->name)
                              : snprintf(prefix, sizeof prefix, "%s.%" PRIu64 ".", service->name, slot->index));
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        if (task_state_terminal(task->latest_state)) continue;
        if (is_rival(state, state_version(state, slot->version), task)) return task;
        if (strncmp(task->id, prefix, len) != 0) continue;
        if (task->framework != service->framework && !task_lost_by_master(task)) continue;
        if (task->number != slot->old_task || slot_writes_alone(state, slot)) return task;
    }
    return NULL;
}

bool slot_may_start_at(const struct state *state, const struct slot *slot, const struct agent *agent) {
    const struct version *version = state_version(state, slot->version);
    if (!state_keeps_volumes(state)) return true;
    if (!policy_has_home(&version->policy)) return !version_volumes_full(state, version, 0, NULL);
    const struct home home = slot_home(state, slot);
    return (home.kind == HOME_ANY || (home.kind == HOME_AT && home.agent == agent)) &&
           volumes_obstacle(state, version, agent).kind == OBSTACLE_NONE && !slot_earlier_writer(state, slot, agent);
}

bool slot_returns_to_drained(const struct state *state, const struct slot *slot, const struct agent *agent) {
    const struct version *version = state_version(state, slot->version);
    if (!agent->drained || agent->evict_ms || agent->down || slot_home(state, slot).agent != agent) return false;
    for (uint32_t i = 0; i < version->policy.mount_count; i++) {
        const struct volume *v =
            state_volume_at(state, role_of(state, version), version->policy.mounts[i].name, agent->uuid);
        if (v && *v->failure) return true;
    }
    return false;
}

static bool task_volume_turned(const struct state *state, const struct task *task, const struct version *version) {
    const struct agent *agent = state_agent(state, task->agent);
    for (uint32_t i = 0; agent && i < version->policy.mount_count; i++) {
        const struct volume *v =
            state_volume_at(state, role_of(state, version), version->policy.mounts[i].name, agent->uuid);
        if (v && task->number < v->turned) return true;
    }
    return false;
}

bool task_volume_moves(const struct state *state, const struct task *task, uint64_t version) {
    if (task && task_volume_turned(state, task, state_version(state, version))) return true;
    for (const struct volume *v = NULL; task && (v = state_moving_after(state, v));)
        if (policy_mount(&state_version(state, version)->policy, v->name) &&
            volume_agent(state, v) == state_agent(state, task->agent) &&
            strcmp(v->role, role_of(state, state_version(state, version))) == 0 && move_is_due(state, v->move))
            return true;
    return false;
}

bool task_volume_abandoned(const struct state *state, const struct task *task, const struct version *version) {
    const struct policy *policy = &version->policy;
    const struct agent *agent = state_agent(state, task->agent);
    for (uint32_t i = 0; agent && i < policy->mount_count; i++) {
        const struct volume *v = state_volume_at(state, role_of(state, version), policy->mounts[i].name, agent->uuid);
        if (v && !volume_current(v)) return true;
    }
    return false;
}

/* ---- reservations ---- */

bool agent_has_volume_of(const struct state *state, const struct agent *agent, const struct version *version) {
    for (uint32_t i = 0; i < version->policy.mount_count; i++)
        if (state_volume_at(state, role_of(state, version), version->policy.mounts[i].name, agent->uuid)) return true;
    return false;
}

/* A slot with several volumes counts at the first one that it writes. */
static const struct resources_need *reservation_needed(const struct state *state, const struct volume *volume,
                                                       const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const struct policy *policy = &state_version(state, slot->version)->policy;
    if (slot->task || slot->old_task || service->job || slot->result != SLOT_OPEN || !slot_wanted(service, slot))
        return NULL;
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (policy->mounts[i].writes) return strcmp(policy->mounts[i].name, volume->name) == 0 ? &policy->need : NULL;
    return NULL;
}

void pinned_slots_subtract(const struct state *state, const struct agent *agent, struct resources *free_now) {
    const struct volume_list *neighbours = state_volumes_of(state, agent);
    for (const struct volume *v = NULL; (v = neighbour_after(neighbours, v));)
        for (const struct claim *claim = NULL; v->phase == VOLUME_KEPT && (claim = volume_claim_after(v, claim));) {
            const struct resources_need *need =
                claim->slot ? reservation_needed(state, v, state_slot(state, claim->slot)) : NULL;
            struct resources kept;
            if (!need || !resources_need_take(need, free_now, &kept)) continue;
            resources_remain(free_now, &kept);
            resources_done(&kept);
        }
}
