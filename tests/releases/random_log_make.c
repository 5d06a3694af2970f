/* SPDX-License-Identifier: Apache-2.0
 * Writes a random log (random_log.h) to the standard output. keep_random_log.sh compiles it with a release's source.
 * With --newest-level, it writes only the histories of the newest feature level. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/rng.h"
#include "random_log.h"
#include "scheduler/state/command.h"
#include "scheduler/state/services/services.h"
#include "service_random.h"

#if STATE_LEVEL_MAX >= 2
#include "batch_random.h"
#include "network_random.h"
#include "role_random.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/volumes/volumes.h"
#include "secret_random.h"
#include "stock_random.h"
#endif

#define SNAPSHOT_EVERY 5000 /* and at the end of a history */

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void item_begin(enum log_item_kind kind, size_t len) {
    uint8_t header[ITEM_HEADER_BYTES] = {(uint8_t)kind};
    store_u32(header + 1, (uint32_t)len);
    CHECK(fwrite(header, sizeof header, 1, stdout) == 1);
}

static void item_put(enum log_item_kind kind, const void *data, size_t len) {
    item_begin(kind, len);
    CHECK(fwrite(data, 1, len, stdout) == len);
}

/* Gives most definitions of services and jobs named volumes, which some of them share. */
static struct made with_volumes(struct rng *rng, struct made made) {
    static char *volumes[] = {(char *)"data:/mnt", (char *)"shared:/srv", (char *)"data:/opt:ro"};
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    Conclave__Services__Spec *spec = command && command->service_put ? command->service_put->spec : NULL;
    if (spec && below(rng, 4)) {
        size_t first = below(rng, 3);
        spec->volumes = volumes + first;
        spec->n_volumes = first < 2 ? 1 + below(rng, 2) : 1;
        made = make_packed(command);
        spec->volumes = NULL;
        spec->n_volumes = 0;
    }
    if (command) conclave__log__command__free_unpacked(command, NULL);
    return made;
}

static struct made services_with_volumes(struct draw *draw, const struct state *state) {
    return with_volumes(draw->ctx, service_random(draw, state));
}

#if STATE_LEVEL_MAX >= 2
/* Sets one of the keys of level 2 that the generators leave out. The parts of `spec` are the caller's own copies. */
static void rare_key_set(struct rng *rng, Conclave__Services__Spec *spec) {
    static char *data[] = {(char *)"data"}, *mounts[] = {(char *)"data:/mnt"};
    static char *rules[] = {(char *)"node.hostname spread 2"};
    static Conclave__Services__Health readiness = CONCLAVE__SERVICES__HEALTH__INIT;
    uint32_t kind = below(rng, 9);
    readiness.command = (char *)"true";
    if (kind < 3) spec->stack = (char *)"shop", spec->stack_service = (char *)"one";
    if (kind == 0) spec->has_global = spec->global = true;
    if (kind >= 1 && kind <= 3) spec->volumes = mounts, spec->n_volumes = 1;
    if (kind == 1) spec->per_copy = data, spec->n_per_copy = 1;
    if (kind == 3) spec->caches = data, spec->n_caches = 1;
    if (kind == 4) spec->rules = rules, spec->n_rules = 1;
    if (kind == 5) spec->readiness = &readiness;
    if (kind == 6) spec->restart->has_unreachable_kept = spec->restart->unreachable_kept = true;
    if (kind == 7) {
        spec->restart->has_growth_percent = spec->restart->has_max_delay_ms = true;
        spec->restart->growth_percent = 150;
        spec->restart->max_delay_ms = 400;
    }
    if (kind == 8) {
        spec->update->has_parallelism = false;
        spec->update->has_max_over_percent = true;
        spec->update->max_over_percent = 50;
    }
}

static struct made services_with_rare_keys(struct draw *draw, const struct state *state) {
    struct made made = role_random(draw, state);
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    Conclave__Services__Spec *spec = command && command->service_put ? command->service_put->spec : NULL;
    if (spec && spec->restart && spec->update) {
        Conclave__Services__Spec changed = *spec;
        Conclave__Services__Restart restart = *spec->restart;
        Conclave__Services__Rollout update = *spec->update;
        changed.restart = &restart;
        changed.update = &update;
        rare_key_set(draw->ctx, &changed);
        command->service_put->spec = &changed;
        made = make_packed(command);
        command->service_put->spec = spec;
    }
    if (command) conclave__log__command__free_unpacked(command, NULL);
    return made;
}

#define MAKE(...) make_packed(COMMAND(__VA_ARGS__)->message)

/* Leads an agent or a volume to a command that the generators hardly ever get accepted. */
static struct made machines_with_rare_ends(struct draw *draw, const struct state *state) {
    const struct agent *agent = state_agent_next(state, below(draw->ctx, 8));
    const struct volume *moving = state_moving_after(state, NULL);
    if (agent && agent->ephemeral && agent->shutdown_wall_ms && below(draw->ctx, 64) == 0)
        return MAKE(agent_leave, .agent = agent->number, .since = agent->since, .powered_off = true);
    while (agent && agent->status != AGENT_ACTIVE)
        agent = state_agent_next(state, agent->number);
    if (!agent || !state_keeps_volumes(state) || below(draw->ctx, 16)) return volume_random(draw, state);
    if (moving && below(draw->ctx, 2))
        return MAKE(volume_stay, .volume = moving->number, .move = moving->move, .why = (char *)"cancelled");
    if (agent->scheduled && !agent->vacating && below(draw->ctx, 2)) return MAKE(agent_vacate, .agent = agent->number);
    if (agent->ephemeral && agent->shutdown_wall_ms) return make_unreachable(agent->number, agent->since);
    if (agent->ephemeral)
        return MAKE(agent_shutdown, .agent = agent->number, .registered = agent->registered, .begun = true);
    if (below(draw->ctx, 8) == 0) {
        Conclave__Log__MachineName name = CONCLAVE__LOG__MACHINE_NAME__INIT, *names = &name;
        Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
        name.hostname = agent->hostname;
        window.machines = &names;
        window.n_machines = 1;
        /* It begins a moment after the wall clock of command_random. A window that has begun needs no agent_vacate. */
        window.start_ns = (int64_t)(1700000000000 + draw->cluster_ms + 20) * 1000000;
        window.has_lead_ms = true;
        return MAKE(maintenance_schedule, .windows = &windows, .n_windows = 1, .has_replace = true, .replace = true);
    }
    const struct volume *volume = state_volume_next(state, 0);
    while (volume && (volume->phase != VOLUME_KEPT || below(draw->ctx, 3) == 0))
        volume = state_volume_next(state, volume->number);
    return volume ? MAKE(volume_move, .volume = volume->number, .agent_id = agent->id) : volume_random(draw, state);
}
#endif

#if STATE_LEVEL_MAX >= 3
#include "scheduler/state/volumes/replicas.h"

#define RAISE_INDEX 1500

/* Deploys a stack's service with one of the level 3 keys that the generators leave out. */
static struct made level_3_service(struct rng *rng) {
    static char *volume[] = {(char *)"pages:/pages"}, *bind[] = {(char *)"/srv/db:/data"};
    static char *paths[] = {(char *)"/srv/db"}, *networks[] = {(char *)"front"};
    static char *rules[] = {(char *)"Host(`a.example`)", (char *)"host(`a.example`)", (char *)"Host(`b.example`)"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Restart restart = CONCLAVE__SERVICES__RESTART__INIT;
    Conclave__Services__Storage storage = CONCLAVE__SERVICES__STORAGE__INIT, *storages = &storage;
    Conclave__Services__Pair rule = CONCLAVE__SERVICES__PAIR__INIT, enable = rule, *labels[] = {&enable, &rule};
    char *name = (char *)(below(rng, 2) ? "web" : "db");
    spec.command = (char *)"sleep 1";
    spec.stack = (char *)"shop";
    spec.stack_service = name;
    switch (below(rng, 8)) {
    case 0:
        storage.name = (char *)"pages";
        storage.type = (char *)"nfs";
        storage.device = (char *)"files:/pages";
        spec.storage = &storages;
        spec.volumes = volume;
        spec.n_storage = spec.n_volumes = 1;
        break;
    case 1:
        spec.existing_paths = spec.shared_paths = paths;
        spec.volumes = bind;
        spec.n_existing_paths = spec.n_volumes = 1;
        spec.n_shared_paths = below(rng, 2);
        break;
    case 2:
    case 3:
        spec.networks = networks;
        spec.n_networks = 1;
        spec.has_encrypted = spec.encrypted = below(rng, 3) != 0;
        spec.has_all_networks = spec.all_networks = !spec.encrypted;
        break;
    case 4:
        restart.has_unreachable_after_ms = true;
        restart.unreachable_after_ms = below(rng, 2) ? 10000 : 30000;
        spec.restart = &restart;
        break;
    case 5:
        spec.image = (char *)"images.conclave/app:latest";
        break;
    default: /* Two roles compete for a host name. */
        enable.key = (char *)"traefik.enable";
        enable.value = (char *)"true";
        rule.key = (char *)"traefik.http.routers.site.rule";
        rule.value = rules[below(rng, 3)];
        spec.labels = labels;
        spec.n_labels = 2;
        if (below(rng, 2)) {
            spec.stack = spec.stack_service = name = (char *)"blog";
            return MAKE(service_put, .name = name, .role = name, .spec = &spec);
        }
    }
    return MAKE(service_put, .name = name, .spec = &spec);
}

static struct made services_with_level_3_keys(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    const struct agent *agent = state_agent_next(state, below(draw->ctx, 8));
    if (!state_leader(state)->index || below(draw->ctx, 16)) return network_random(draw, state);
    if (below(draw->ctx, 2)) return level_3_service(draw->ctx);
    if (agent && below(draw->ctx, 4))
        return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered,
                    .capabilities = UINT32_MAX);
    config.has_image_keep_ms = config.has_encryption = true;
    config.image_keep_ms = 60000;
    config.encryption = below(draw->ctx, 4) != 0;
    return make_config(&config);
}

/* Rotates a secret without updating its services, and then repeats that version with an update. */
static struct made secrets_with_late_updates(struct draw *draw, const struct state *state) {
    static uint8_t sealed[SECRET_SEAL_BYTES + 4];
    const struct secret *secret = state_secret(state, "*", "a", 0);
    if (!secret || below(draw->ctx, 16)) return secret_random(draw, state);
    bool again = below(draw->ctx, 2);
    return MAKE(secret_set, .role = (char *)"*", .name = (char *)"a", .kind = (char *)"secret",
                .version = secret->version + !again, .key_id = {16, sealed}, .sealed = {sizeof sealed, sealed},
                .has_again = again, .again = again, .has_update = true, .update = again);
}

/* Takes replicated volumes through every kind of step, and through forced failovers. */
static struct made replicas_with_failovers(struct draw *draw, const struct state *state) {
    static char *mounts[] = {(char *)"data:/data"}, *sizes[] = {(char *)"data:64M", (char *)"data:1G"};
    if (!state_leader(state)->index) return network_random(draw, state); /* starts at the newest level */
    if (below(draw->ctx, 64) == 0) {
        Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
        spec.command = (char *)"sleep 1";
        spec.volumes = mounts;
        spec.replicated = sizes + below(draw->ctx, 2);
        spec.n_volumes = spec.n_replicated = 1;
        return MAKE(service_put, .name = (char *)"db", .spec = &spec);
    }
    const struct agent *agent = state_agent_next(state, below(draw->ctx, 8));
    const struct volume *volume = state_volume_next(state, 0);
    while (volume && !volume_replicated(volume))
        volume = state_volume_next(state, volume->number);
    if (!agent || !volume || below(draw->ctx, 4)) return volume_random(draw, state);
    if (below(draw->ctx, 16) == 0)
        return MAKE(volume_choose, .volume = volume->number, .has_secondary = true, .secondary = true);
    return MAKE(replica_step, .volume = volume->number, .epoch = volume->epoch, .has_agent = true,
                .agent = agent->number, .what = 1 + below(draw->ctx, REPLICA_STEP(GROW)));
}

/* Records that were stored at level 2 meet the rules of level 3. */
static struct made upgrade_from_level_2(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = state_leader(state)->index ? 3 : 2;
    if (!state_leader(state)->index) return make_leader_seeded(1, "0123456789abcdef", &config);
    if (state_config(state)->level == 2 && state_applied_index(state) >= RAISE_INDEX) return make_config(&config);
    return below(draw->ctx, 2) ? volume_random(draw, state) : secret_random(draw, state);
}
#endif

#if STATE_LEVEL_MAX >= 4
#include "scheduler/state/services/displaced.h"
#include "stack_random.h"

/* Deploys a stack's service or one-off job with the level 4 keys that the generators leave out. */
static struct made level_4_service(struct rng *rng) {
    static char *volume[] = {(char *)"data:/data"}, *subpaths[] = {(char *)"/data:inner"};
    static char *families[] = {(char *)"AF_VSOCK"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Restart restart = CONCLAVE__SERVICES__RESTART__INIT;
    Conclave__Services__Schedule once = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__OneOff one_off = CONCLAVE__SERVICES__ONE_OFF__INIT;
    char *name = (char *)(below(rng, 2) ? "web" : "db");
    spec.command = (char *)"sleep 1";
    spec.image = (char *)"app:1";
    spec.stack = (char *)"shop";
    spec.stack_service = name;
    switch (below(rng, 4)) {
    case 0:
        spec.volumes = volume;
        spec.subpaths = subpaths;
        spec.n_volumes = 1;
        spec.n_subpaths = below(rng, 4) != 0;
        break;
    case 1:
        spec.has_tty = spec.tty = spec.has_stdin_open = spec.stdin_open = true;
        spec.socket_families = families;
        spec.n_socket_families = 1;
        break;
    case 2:
        restart.has_implied = restart.implied = true;
        spec.restart = &restart;
        break;
    default:
        one_off.service = name;
        one_off.name = name = (char *)"job";
        one_off.has_detached = one_off.detached = below(rng, 2);
        one_off.has_kept = one_off.kept = below(rng, 2);
        spec.one_off = &one_off;
        spec.schedule = &once;
    }
    return MAKE(service_put, .name = name, .spec = &spec);
}

static struct made stacks_with_level_4_keys(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *roles = &terms;
    const struct agent *agent = state_agent_next(state, below(draw->ctx, 8));
    if (!agent || below(draw->ctx, 24)) return stack_file_random(draw, state);
    switch (below(draw->ctx, 8)) {
    case 0:
        config.has_volume_verify_ms = config.has_voter_replace_ms = true;
        config.volume_verify_ms = config.voter_replace_ms = UINT64_C(3600000) * below(draw->ctx, 3);
        config.public_ipv6_addresses = (char *)(below(draw->ctx, 2) ? "2001:db8::/32" : "");
        return make_config(&config);
    case 1:
        terms.role = (char *)"a";
        terms.has_max_image_mb = true;
        terms.max_image_mb = 64 * below(draw->ctx, 3);
        return MAKE(role_set, .roles = &roles, .n_roles = 1);
    case 2:
        return MAKE(agent_unreachable, .agent = agent->number, .since = agent->since, .has_stall = true, .stall = 1);
    case 3:
        return MAKE(agent_silent, .agent = agent->number, .since = agent->since, .silent_ms = 30000, .has_stall = true,
                    .stall = 1, .has_machine_down = true, .machine_down = below(draw->ctx, 2));
    default:
        return level_4_service(draw->ctx);
    }
}

static const struct slot *slot_find(const struct state *state,
                                    bool (*matches)(const struct state *, const struct slot *)) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));)
            if (matches(state, slot)) return slot;
    return NULL;
}

static struct made services_with_displacements(struct draw *draw, const struct state *state) {
    const struct slot *waiting = slot_find(state, slot_lacks_copy), *moved = slot_find(state, slot_may_be_displaced);
    if (!waiting || !moved || below(draw->ctx, 8)) return network_random(draw, state);
    const struct service *service = state_service(state, moved->service);
    Conclave__Log__Step step = CONCLAVE__LOG__STEP__INIT, *steps = &step;
    char number[24];
    (void)snprintf(number, sizeof number, "%llu", (unsigned long long)waiting->number);
    step.what = (char *)"move";
    step.has_slot = true;
    step.slot = moved->number;
    step.detail = number;
    return MAKE(service_step, .name = service->name, .revision = service->revision, .steps = &steps, .n_steps = 1);
}

/* The choice is accepted only if there is a previous secondary, and the primary has a problem. */
static struct made previous_secondary_choose(struct draw *draw, const struct state *state,
                                             const struct volume *volume) {
    const struct agent *agent = state_agent_next(state, below(draw->ctx, 8));
    if (agent && !agent_replicates(agent))
        return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered,
                    .capabilities = UINT32_MAX);
    if (agent && !uuid_is_set(volume->previous))
        return MAKE(replica_step, .volume = volume->number, .epoch = volume->epoch, .what = REPLICA_STEP(SECONDARY),
                    .has_agent = true, .agent = agent->number);
    if (!*volume->trouble)
        return MAKE(replica_step, .volume = volume->number, .epoch = volume->epoch, .what = REPLICA_STEP(PROGRESS),
                    .why = (char *)"I/O error");
    return MAKE(volume_choose, .volume = volume->number, .has_previous = true, .previous = true);
}

/* Adds verification, repairs, rolled-back disks, failbacks and the choice of a previous secondary. */
static struct made replicas_with_repairs(struct draw *draw, const struct state *state) {
    const struct volume *volume = state_replicated_after(state, NULL);
    const struct agent *secondary = volume ? volume_secondary(state, volume) : NULL;
    if (volume && below(draw->ctx, 16) == 0) return previous_secondary_choose(draw, state, volume);
    if (!secondary || below(draw->ctx, 4)) return replicas_with_failovers(draw, state);
    Conclave__Log__ReplicaStep step = CONCLAVE__LOG__REPLICA_STEP__INIT;
    step.volume = volume->number;
    step.epoch = volume->epoch;
    step.what = REPLICA_STEP(PROGRESS);
    switch (below(draw->ctx, 8)) {
    case 0:
        step.what = REPLICA_STEP(SECONDARY); /* The secondary becomes the previous one. */
        break;
    case 1:
        step.what = REPLICA_STEP(VERIFY);
        step.has_verify_mode = true;
        step.verify_mode = below(draw->ctx, VERIFY_REPAIR + 2);
        break;
    case 2:
        step.has_verified = step.has_differing = true;
        step.verified = volume->verify;
        step.differing = below(draw->ctx, 2);
        break;
    case 3:
        step.has_rolled_back = true;
        step.rolled_back = below(draw->ctx, 2) ? secondary->number : 0;
        break;
    case 4:
        step.has_repair = step.repair = volume->repair == volume->repaired;
        step.has_repaired = !step.repair;
        step.repaired = volume->repair;
        break;
    default:
        step.what = volume->secondary_current ? REPLICA_STEP(SWAP) : REPLICA_STEP(CURRENT);
        step.has_agent = volume->failover_ms != 0;
        step.agent = secondary->number;
    }
    return make_packed(COMMAND_OF(replica_step, &step)->message);
}

/* Records that were stored at level 3 meet the rules of level 4. */
static struct made upgrade_from_level_3(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = state_leader(state)->index ? 4 : 3;
    if (!state_leader(state)->index) return make_leader_seeded(1, "0123456789abcdef", &config);
    if (state_config(state)->level == 3 && state_applied_index(state) >= RAISE_INDEX) return make_config(&config);
    return stack_file_random(draw, state);
}
#endif

#if STATE_LEVEL_MAX >= 5
#include "backup_random.h"
#include "drill_random.h"
#include "point_random.h"
#include "scheduler/state/points/lost_volumes.h"
#include "scheduler/state/backups/backups.h"

/* Sets the level 5 fields of settings, roles and masters that the generators leave out. */
static struct made cluster_with_level_5_keys(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *roles = &terms;
    char *address = (char *)"10.0.0.1:5060";
    if (!state_leader(state)->index || below(draw->ctx, 32)) return drill_random(draw, state);
    const uint32_t kind = below(draw->ctx, 5), choice = below(draw->ctx, 3);
    switch (kind) {
    case 0:
        config.has_webhook_grouping = config.has_trash_keep_ms = true;
        config.webhook_grouping = choice % 2;
        config.trash_keep_ms = UINT64_C(60000) * choice;
        return make_config(&config);
    case 1:
        terms.role = (char *)"a";
        terms.has_cpu_binding = true;
        terms.cpu_binding = choice != 0;
        return MAKE(role_set, .roles = &roles, .n_roles = 1);
    case 2:
        return MAKE(voter_goal, .voters = 3, .masters = 4, .spread = choice, .standby = choice);
    case 3:
        return MAKE(member_pin, .id = 1, .pinned = choice != 0, .peer = address, .http = address, .link = address,
                    .has_voters = true, .voters = 3);
    default:
        return MAKE(member_replace, .id = 1, .step = CONCLAVE__LOG__MEMBER_REPLACE__STEP__BEGIN, .peer = address,
                    .http = address, .link = address, .has_healthy = true, .healthy = true);
    }
}

/* Loses the machines of volumes that have a backup, and recovers those volumes. The cluster is restored halfway. */
static struct made backups_with_recoveries(struct draw *draw, const struct state *state) {
    const struct volume *volume = state_volume_next(state, 0);
    const struct agent *home = state_agent_next(state, below(draw->ctx, 8));
    while (volume && !(volume_current(volume) && volume_backup(state, volume)))
        volume = state_volume_next(state, volume->number);
    if (!volume || !home || below(draw->ctx, 32)) return backup_random(draw, state);
    if (!volume_is_lost(state, NULL, volume)) return make_gone(volume_agent(state, volume)->number);
    uint64_t number = volume->number, point = volume_backup(state, volume)->id;
    return MAKE(volume_recover, .job = state_applied_index(state) + 1, .agent = home->number, .volumes = &number,
                .n_volumes = 1, .points = &point, .n_points = 1);
}

/* Withdraws secrets that a deployment has staged, before other commands replace them. */
static struct made stacks_with_staged_secrets(struct draw *draw, const struct state *state) {
    const struct secret *secret = state_secret(state, "*", "a", 0);
    if (!secret || !secret->ticket || below(draw->ctx, 2)) return stack_random(draw, state);
    return MAKE(secret_remove, .role = (char *)"*", .name = (char *)"a", .has_ticket = true, .ticket = secret->ticket);
}

/* Adds the progress of growth and of conversions. */
static struct made replicas_with_growth(struct draw *draw, const struct state *state) {
    const struct volume *volume = state_replicated_after(state, NULL);
    if (!volume || below(draw->ctx, 16)) return replicas_with_repairs(draw, state);
    const uint32_t wait = below(draw->ctx, GROWTH_OLD_AGENT + 1);
    return MAKE(replica_step, .volume = volume->number, .epoch = volume->epoch, .what = REPLICA_STEP(PROGRESS),
                .has_usable_size = true, .usable_size = 60u << 20, .has_converted_bytes = true,
                .converted_bytes = state_applied_index(state), .has_growth_wait = true, .growth_wait = wait);
}

/* Records that were stored at level 4 meet the rules of level 5. */
static struct made upgrade_from_level_4(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = state_leader(state)->index ? 5 : 4;
    if (!state_leader(state)->index) return make_leader_seeded(1, "0123456789abcdef", &config);
    if (state_config(state)->level == 4 && state_applied_index(state) >= RAISE_INDEX) return make_config(&config);
    return point_random(draw, state);
}
#endif

#if STATE_LEVEL_MAX >= 6
#include "certificate_random.h"
#include "cluster_op_random.h"
#include "deployment_random.h"
#include "key_random.h"
#include "scheduler/state/services/service_steps.h"

/* Sets the level 6 fields of a restore or an eviction that the generators leave out. */
static void level_6_flags_set(struct rng *rng, Conclave__Log__Command *command) {
    const bool on = below(rng, 2);
    if (command->volume_restore) command->volume_restore->has_evict = command->volume_restore->evict = on;
    if (command->volume_recover) command->volume_recover->has_evict = command->volume_recover->evict = true;
    if (command->stack_rollback) command->stack_rollback->has_evict = command->stack_rollback->evict = on;
    if (command->recovery_begin) command->recovery_begin->has_evict = command->recovery_begin->evict = on;
    if (command->backup_target_set)
        command->backup_target_set->has_pulled_images = command->backup_target_set->pulled_images = on;
    for (size_t i = 0; command->role_set && i < command->role_set->n_roles; i++)
        command->role_set->roles[i]->has_elastic = command->role_set->roles[i]->elastic = on;
    for (size_t i = 0; command->backup_inventory && i < command->backup_inventory->n_pins; i++) {
        command->backup_inventory->pins[i]->has_held_ms = on;
        command->backup_inventory->pins[i]->held_ms = 60000;
    }
}

/* Packs the command with the level 6 texts and lists that the generators leave out. It changes only its own copies. */
static struct made level_6_values_add(Conclave__Log__Command command) {
    Conclave__Log__VolumeJobStep step;
    Conclave__Log__ImagePut image;
    Conclave__Log__TaskEvict eviction;
    Conclave__Log__BatchChange change;
    uint32_t first_item = 0;
    if (command.volume_job_step) {
        step = *command.volume_job_step;
        step.reused_images = &first_item;
        step.n_reused_images = 1;
        command.volume_job_step = &step;
    } else if (command.image_put) {
        image = *command.image_put;
        image.source = (char *)"app:1";
        command.image_put = &image;
    } else if (command.task_evict) {
        eviction = *command.task_evict;
        eviction.for_share = eviction.tasks;
        eviction.n_for_share = eviction.n_tasks;
        command.task_evict = &eviction;
    } else if (command.batch_change) {
        change = *command.batch_change;
        change.by_job = (char *)"batch-1.1.1";
        command.batch_change = &change;
    }
    return make_packed(&command);
}

static struct made with_level_6_fields(struct rng *rng, const struct state *state, struct made made) {
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    if (command && state_config(state)->level >= 6) {
        level_6_flags_set(rng, command);
        made = below(rng, 2) ? level_6_values_add(*command) : make_packed(command);
    }
    if (command) conclave__log__command__free_unpacked(command, NULL);
    return made;
}

static struct made backups_with_level_6_fields(struct draw *draw, const struct state *state) {
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        if (point_is_backup(p) && below(draw->ctx, 256) == 0)
            return p->pinned ? MAKE(backup_unpin, .point = p->id) : MAKE(backup_pin, .point = p->id);
    return with_level_6_fields(draw->ctx, state, backups_with_recoveries(draw, state));
}

static struct made batches_with_level_6_fields(struct draw *draw, const struct state *state) {
    const bool of_roles = state_leader(state)->index && below(draw->ctx, 8) == 0;
    return with_level_6_fields(draw->ctx, state, of_roles ? role_random(draw, state) : batch_random(draw, state));
}

/* Deploys the cluster's proxy, which gets its routes from the agents. */
static struct made certificates_with_a_proxy(struct draw *draw, const struct state *state) {
    static char *networks[] = {(char *)"proxy_default"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    if (!state_leader(state)->index || below(draw->ctx, 64))
        return below(draw->ctx, 2) ? certificate_random(draw, state) : network_random(draw, state);
    spec.image = (char *)"traefik:3";
    spec.stack = (char *)"proxy";
    spec.stack_service = (char *)"traefik";
    spec.networks = networks;
    spec.n_networks = 1;
    spec.has_all_networks = spec.all_networks = spec.has_global = spec.global = true;
    spec.proxy = (char *)(below(draw->ctx, 2) ? "routes" : "certificates");
    return MAKE(service_put, .name = (char *)"proxy-traefik", .spec = &spec);
}

/* Reports a replica in the trash, and then undoes its removal, which reuses the image. */
static struct made trash_with_replicas(struct draw *draw, const struct state *state) {
    static uint8_t mark[16] = {1};
    const struct agent *agent = state_agent_next(state, 0);
    if (!state_leader(state)->index) return network_random(draw, state);
    if (!agent || !uuid_is_set(agent->uuid) || below(draw->ctx, 4) == 0) return point_random(draw, state);
    Conclave__Points__Point point = CONCLAVE__POINTS__POINT__INIT, *points = &point;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    const uint64_t id = state_applied_index(state) + 1;
    const struct point *known = point_of_name_after(state, "*", "scrap", NULL);
    if (agent->capabilities != UINT32_MAX)
        return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered,
                    .capabilities = UINT32_MAX);
    const struct volume *volume = state_volume_at(state, "*", "scrap", agent->uuid);
    const struct volume_job *job = volume ? state_volume_job(state, volume->restore_job) : NULL;
    uint64_t epoch = volume ? volume_job_epoch(volume) : 0;
    uint32_t item = 0;
    if (job)
        return MAKE(volume_job_step, .job = job->id, .phase = job->phase, .what = VOLUME_JOB_STEP(ADVANCE),
                    .epochs = &epoch, .n_epochs = 1, .reused_images = &item, .n_reused_images = 1);
    if (known) return MAKE(volume_restore, .job = id, .point = known->id);
    origin.has_replicated_bytes = point.has_mark = true;
    origin.replicated_bytes = 64u << 20;
    point.id = point.wall_ms = id;
    point.kind = POINT_KIND(TRASH);
    point.cause = POINT_CAUSE(REMOVAL);
    point.role = (char *)"*";
    point.volume = (char *)"scrap";
    point.mark = (ProtobufCBinaryData){sizeof mark, mark};
    point.origin = &origin;
    return MAKE(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &points,
                .n_found = 1);
}

/* Adds the leader's findings about a dead primary. */
static struct made replicas_with_dead_primaries(struct draw *draw, const struct state *state) {
    const struct volume *volume = state_replicated_after(state, NULL);
    if (volume && below(draw->ctx, 32) == 0)
        return MAKE(replica_step, .volume = volume->number, .epoch = volume->epoch, .what = REPLICA_STEP(PROGRESS),
                    .has_unusable = true, .unusable = below(draw->ctx, 16));
    if (volume && volume_secondary(state, volume) && below(draw->ctx, 16) == 0)
        return MAKE(volume_choose, .volume = volume->number, .has_secondary = true, .secondary = true,
                    .has_failed_epoch = true, .failed_epoch = volume->epoch - below(draw->ctx, 2));
    return replicas_with_growth(draw, state);
}

/* Prefers the commands that advance a service, because almost any fault ends an update. */
static struct made progress_draw(struct draw *draw, const struct state *state) {
    for (unsigned attempt = 0;; attempt++) {
        const struct made made = service_random(draw, state);
        Conclave__Log__Command *c = conclave__log__command__unpack(NULL, made.len, made.data);
        const uint32_t reported = c && c->task_report ? c->task_report->state : TASK_FAILED;
        const bool advances =
            reported == TASK_RUNNING || reported == TASK_KILLED || (c && (c->service_step || c->accept));
        if (c) conclave__log__command__free_unpacked(c, NULL);
        if (advances || attempt == 32) return made;
    }
}

/* Updates a service that has no update_config, so that its later copies take over early. */
static struct made services_with_early_switches(struct draw *draw, const struct state *state) {
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    const struct service *web = state_service_by_name(state, "web");
    const bool is_settled = web && web->phase == SERVICE_STEADY && web->counts.ready == web->count;
    const struct slot *slot = slot_find(state, slot_may_switch);
    draw->cluster_ms += 50; /* The first copy is monitored for seconds. */
    if (slot && below(draw->ctx, 2)) {
        const struct service *service = state_service(state, slot->service);
        Conclave__Log__Step step = CONCLAVE__LOG__STEP__INIT, *steps = &step;
        step.what = (char *)step_name(below(draw->ctx, 2) ? STEP_switch : STEP_switch_worker);
        step.has_slot = true;
        step.slot = slot->number;
        return MAKE(service_step, .name = service->name, .revision = service->revision, .steps = &steps, .n_steps = 1);
    }
    if (!state_agent_next(state, 0) || below(draw->ctx, 64) == 0) return command_random(draw, state);
    if (web && !is_settled) return progress_draw(draw, state);
    spec.command = (char *)(below(draw->ctx, 2) ? "sleep 1" : "sleep 2");
    return MAKE(service_put, .name = (char *)"web", .spec = &spec, .has_count = true, .count = 3);
}

/* Records that were stored at level 5 meet the rules of level 6. */
static struct made upgrade_from_level_5(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    config.has_level = true;
    config.level = state_leader(state)->index ? 6 : 5;
    if (!state_leader(state)->index) return make_leader_seeded(1, "0123456789abcdef", &config);
    if (state_config(state)->level == 5 && state_applied_index(state) >= RAISE_INDEX) return make_config(&config);
    return below(draw->ctx, 2) ? key_random(draw, state) : backups_with_level_6_fields(draw, state);
}
#endif

/* Most histories are short, because in a long one all agents are given up sooner or later. */
static const struct subject {
    struct made (*next)(struct draw *draw, const struct state *state);
    unsigned histories, commands; /* of each */
} subjects[] = {
#if STATE_LEVEL_MAX >= 2
    {services_with_volumes, 3, 5000},
    {services_with_rare_keys, 3, 5000}, /* These three begin at level 1, and are raised. */
    {volume_random, 2, 5000},
    {machines_with_rare_ends, 6, 3000},
    {network_random, 6, 1500},
    {secret_random, 3, 3000},
    {stock_random, 3, 2000},
    {batch_random, 4, 1500},
#else
    {services_with_volumes, 4, 15000},
#endif
#if STATE_LEVEL_MAX >= 3
    {services_with_level_3_keys, 6, 2000},
    {upgrade_from_level_2, 4, 3000},
    {secrets_with_late_updates, 3, 2000},
    {replicas_with_failovers, 8, 2000},
#endif
#if STATE_LEVEL_MAX >= 4
    {stacks_with_level_4_keys, 8, 2000},
    {services_with_displacements, 4, 1500},
    {replicas_with_repairs, 8, 2000},
    {upgrade_from_level_3, 3, 3000},
    {command_random, 2, 2000},
#endif
#if STATE_LEVEL_MAX >= 5
    {backup_random, 3, 3000},
    {backups_with_recoveries, 5, 3000},
    {cluster_with_level_5_keys, 2, 2000},
    {stacks_with_staged_secrets, 1, 3000},
    {replicas_with_growth, 2, 2000},
    {upgrade_from_level_4, 1, 3000},
    {batch_random, 4, 1000},
#endif
#if STATE_LEVEL_MAX >= 6
    {cluster_op_random, 4, 3000},
    {key_random, 2, 3000},
    {certificates_with_a_proxy, 2, 2000},
    {deployment_random, 2, 3000},
    {backups_with_level_6_fields, 6, 3000},
    {batches_with_level_6_fields, 8, 1000},
    {replicas_with_dead_primaries, 6, 1000},
    {trash_with_replicas, 4, 200},
    {services_with_early_switches, 4, 800},
    {upgrade_from_level_5, 2, 3000},
#endif
};

#define SUBJECTS (sizeof subjects / sizeof *subjects)
/* The last ones, which must cover the newest level on their own. */
#define NEWEST_SUBJECTS (STATE_LEVEL_MAX >= 6 ? 10 : 7)

static void snapshot_put(enum log_item_kind kind, const struct state *state) {
    struct buf bytes;
    buf_init(&bytes, 64u << 20);
    CHECK(state_snapshot(state, &bytes) == 0);
    item_put(kind, bytes.data, bytes.len);
    buf_done(&bytes);
}

#if STATE_LEVEL_MAX >= 5
static bool is_restored_halfway(const struct subject *subject) {
#if STATE_LEVEL_MAX >= 6
    if (subject->next == backups_with_level_6_fields) return true;
#endif
    return subject->next == backups_with_recoveries;
}
#endif

static void history_put(const struct subject *subject, uint64_t seed) {
    static struct outcome outcome;
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    struct effects effects = {0};
    struct state *state = state_new();
    struct err err;
    char hash[33];
    rng_seed(&rng, seed);
    item_begin(ITEM_BEGIN, 0);
    for (uint64_t index = 1; index <= subject->commands; index++) {
        struct made made = subject->next(&draw, state);
        CHECK(made_apply(state, index, 0, made, &outcome, &effects, &err) == 0);
        item_begin(ITEM_COMMAND, 1 + made.len);
        CHECK(putchar((int)outcome.code) != EOF && fwrite(made.data, 1, made.len, stdout) == made.len);
        hash128_hex(state_hash(state), hash);
        if (index % HASH_EVERY == 0) item_put(ITEM_HASH, hash, 32);
        if (index % SNAPSHOT_EVERY == 0 || index == subject->commands) snapshot_put(ITEM_SNAPSHOT, state);
#if STATE_LEVEL_MAX >= 5
        if (is_restored_halfway(subject) && index == subject->commands / 2) {
            state_begin_incarnation(state, state_incarnation(state) + 1, index);
            snapshot_put(ITEM_RESTORE, state);
        }
#endif
    }
    effects_done(&effects);
    state_free(state);
}

int main(int argc, char **argv) {
    const bool newest_only = argc > 1 && !strcmp(argv[1], "--newest-level");
    uint64_t seed = 0;
    for (size_t i = 0; i < SUBJECTS; i++)
        for (unsigned history = 0; history < subjects[i].histories; history++) {
            seed++; /* A history is the same with and without the option. */
            if (!newest_only || i >= SUBJECTS - NEWEST_SUBJECTS) history_put(&subjects[i], seed);
        }
    make_done();
    return fflush(stdout) != 0;
}
