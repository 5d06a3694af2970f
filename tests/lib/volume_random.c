/* SPDX-License-Identifier: Apache-2.0 */
#include "volume_random.h"

#include "maintenance_random.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/command.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/volumes/volumes.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])
#define RAISED_AT       1500 /* index */
#define SHIPPED_NAME    (char *)"shop_local_a"

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static const struct agent *agent_draw(struct draw *draw, const struct state *state) {
    const struct agent *chosen = NULL;
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));)
        if (!chosen || (agent->status == AGENT_ACTIVE && (chosen->status != AGENT_ACTIVE || below(draw, 2))))
            chosen = agent;
    return chosen;
}

static const struct volume *volume_draw(struct draw *draw, const struct state *state) {
    const struct volume *volume = state_volume_next(state, 0);
    for (uint32_t skip = volume ? below(draw, (uint32_t)state_volume_count(state)) : 0; skip > 0; skip--)
        volume = state_volume_next(state, volume->number);
    return volume;
}

/* Services of one stack, whose host paths are equal, nested or apart. */
static void stack_draw(struct draw *draw, char *name, Conclave__Services__Spec *spec) {
    static const char *const paths[] = {"/srv/db:/data", "/srv/db:/data:ro", "/srv:/data:ro", "/srv/db/wal:/data",
                                        "/srv/web:/data"};
    static char *shared[] = {(char *)"/srv/db"};
    spec->stack = (char *)"shop";
    spec->stack_service = name;
    spec->volumes[0] = ONE_OF(paths);
    spec->shared_paths = shared;
    spec->n_shared_paths = below(draw, 8) == 0;
}

/* A service of that stack with a file that its copy may write. */
static void file_mount(char *name, Conclave__Services__Spec *spec) {
    static Conclave__Services__SecretUse use, *list = &use;
    conclave__services__secret_use__init(&use);
    use.name = SHIPPED_NAME;
    use.has_version = use.has_writable = use.writable = true;
    use.version = 1;
    spec->stack = (char *)"shop";
    spec->stack_service = name;
    spec->image = (char *)"oci:/image:1";
    spec->configs = &list;
    spec->n_configs = 1;
}

static struct made file_ship(void) {
    static uint8_t sealed[SECRET_SEAL_BYTES + 4];
    return MAKE(secret_set, .role = (char *)"*", .name = SHIPPED_NAME, .version = 1, .kind = (char *)"config",
                .key_id = {16, sealed}, .sealed = {sizeof sealed, sealed});
}

static struct made random_put(struct draw *draw, const struct state *state) {
    static const char *const names[] = {"web", "db", "job"}, *const sources[] = {NULL, NULL, NULL, "other"};
    static const char *const firsts[] = {"data:/data", "data:/data", "data:/data:ro", "wal:/data"};
    char *name = ONE_OF(names), *volumes[] = {ONE_OF(firsts), (char *)"wal:/wal"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Rollout update = CONCLAVE__SERVICES__ROLLOUT__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    spec.command = (char *)"sleep 1";
    spec.volumes = volumes;
    spec.n_volumes = below(draw, 4) ? 1 : 2;
    spec.update = &update;
    spec.schedule = *name == 'j' ? &schedule : NULL;
    update.has_monitor_ms = true;
    update.order = below(draw, 8) ? NULL : (char *)"start-first";
    if (state_config(state)->level >= HOST_PATHS_LEVEL && below(draw, 4) == 0) stack_draw(draw, name, &spec);
    if (state_config(state)->level >= 3 && below(draw, 4) == 0) {
        if (!state_secret(state, "*", SHIPPED_NAME, 1)) return file_ship();
        file_mount(name, &spec);
    }
    static const char *const sizes[] = {"data:64M", "data:64M", "data:1G", "data:false"};
    char *size = NULL;
    if (state_config(state)->level >= REPLICAS_LEVEL && *spec.volumes[0] == 'd' && below(draw, 2)) {
        size = ONE_OF(sizes);
        spec.replicated = &size;
        spec.n_replicated = 1;
    }
    return MAKE(service_put, .name = name, .spec = &spec, .source = ONE_OF(sources), .has_count = *name == 'w',
                .count = 1 + below(draw, 3));
}

/* Mostly about a volume of the state, which may lie on another agent. */
static void found_draw(struct draw *draw, const struct state *state, Conclave__Log__VolumeFound *ret) {
    static const char *const names[] = {"data", "wal", "other", "no/name"};
    static uint8_t foreign[16] = {1};
    const struct volume *v = below(draw, 8) ? volume_draw(draw, state) : NULL;
    conclave__log__volume_found__init(ret);
    ret->role = v ? v->role : (char *)"*";
    ret->name = v ? v->name : ONE_OF(names);
    if (!v && state_secret(state, "*", SHIPPED_NAME, 1) && below(draw, 2)) ret->name = SHIPPED_NAME;
    ret->condition =
        below(draw, 2) ? FOUND(KEPT) : (Conclave__Log__VolumeFound__Condition)(1 + below(draw, FOUND(MOVED)));
    ret->has_mark = ret->condition != FOUND(PLAIN);
    ret->mark = (ProtobufCBinaryData){16, v && below(draw, 16) ? (uint8_t *)(uintptr_t)v->mark : foreign};
    ret->has_generation = ret->has_moved_to = ret->has_bytes = true;
    ret->generation = !v ? 0 : below(draw, 4) ? v->generation : v->move;
    ret->moved_to = v && v->move ? v->move : below(draw, 3);
    ret->bytes = below(draw, 3);
}

/* What an agent has from other masters. */
static void view_draw(struct draw *draw, const struct state *state, const struct volume *v, const struct agent *agent,
                      struct replica_view *ret) {
    volume_view(state, v, ret);
    ret->origin++;
    ret->epoch += below(draw, 3);
    ret->size = REPLICA_BYTES_LEAST;
    ret->stage = (enum replica_stage)(STAGE_FILLING + below(draw, 3));
    ret->mark[0] ^= below(draw, 4) == 0;
    memcpy(below(draw, 2) ? ret->primary : ret->secondary, agent->uuid, sizeof agent->uuid);
}

/* Mostly the step that leads on to a current secondary. */
static struct made random_replica_step(struct draw *draw, const struct volume *v, const struct agent *agent) {
    uint32_t what = v->unconfirmed               ? REPLICA_STEP(CONFIRM)
                    : v->stage != STAGE_READY    ? REPLICA_STEP(TURNED)
                    : !uuid_is_set(v->secondary) ? REPLICA_STEP(SECONDARY)
                    : !v->secondary_current      ? REPLICA_STEP(CURRENT)
                                                 : REPLICA_STEP(SWAP);
    if (below(draw, 16) == 0) return MAKE(volume_choose, .volume = v->number, .has_secondary = true, .secondary = true);
    if (below(draw, 3) == 0) what = 1 + below(draw, REPLICA_STEP(GROW));
    bool fails_back = v->failover_ms && uuid_same(v->secondary, agent->uuid);
    return MAKE(replica_step, .volume = v->number, .epoch = v->epoch - (below(draw, 16) == 0),
                .what = (Conclave__Log__ReplicaStep__What)what, .has_agent = what != REPLICA_STEP(SWAP) || fails_back,
                .agent = agent->number);
}

static struct made random_inventory(struct draw *draw, const struct state *state, const struct agent *agent) {
    Conclave__Log__VolumeFound found[2], *list[] = {&found[0], &found[1]};
    const struct volume *moving = state_moving_after(state, NULL), *absent = volume_draw(draw, state);
    uint64_t numbers[] = {absent ? absent->number : 1, absent ? absent->number : 2};
    size_t count = below(draw, 4) ? below(draw, 2) : 2;
    found_draw(draw, state, &found[0]);
    found_draw(draw, state, &found[1]);
    if (moving && state_agent_by_uuid(state, moving->target) && below(draw, 2)) {
        agent = state_agent_by_uuid(state, moving->target);
        count = 1;
        found[0].role = moving->role, found[0].name = moving->name, found[0].generation = moving->move;
        found[0].has_mark = true, found[0].mark.data = (uint8_t *)(uintptr_t)moving->mark;
        found[0].condition = below(draw, 4) ? FOUND(ARRIVED) : below(draw, 4) ? FOUND(ARRIVING) : FOUND(FAILED);
    }
    struct replica_view view;
    Conclave__Log__ReplicaView message, *views = &message;
    bool replicates = state_config(state)->level >= REPLICAS_LEVEL;
    bool has_view = replicates && absent && below(draw, 16) == 0;
    if (has_view) view_draw(draw, state, absent, agent, &view);
    if (has_view) replica_view_write(&view, &message);
    bool adopts = has_view && state_config(state)->level >= REPLICA_ADOPT_LEVEL && view.epoch % 2;
    return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered - (below(draw, 32) == 0),
                .replicas = &views, .n_replicas = has_view && !adopts, .adopted = &views, .n_adopted = adopts,
                .capabilities = CAPABILITY_KEEPS_VOLUMES | (replicates ? CAPABILITY_REPLICATES : 0), .found = list,
                .n_found = count, .absent = numbers, .n_absent = below(draw, 3));
}

static struct made random_wish(struct draw *draw, const struct volume *v, const struct agent *agent) {
    uint32_t kind = below(draw, 16);
    if (kind < 6) return MAKE(volume_move, .volume = v->number, .agent_id = agent->id);
    if (kind < 7) return MAKE(volume_stay, .volume = v->number, .move = v->move, .why = (char *)"cancelled");
    if (kind < 9) return MAKE(volume_choose, .volume = v->number, .service = kind == 7 ? (char *)"db" : NULL);
    if (kind < 10) return MAKE(volume_abandon, .volume = v->number);
    if (kind < 15) return MAKE(volume_remove, .volume = v->number + (kind == 14));
    return below(draw, 4) ? make_undrain(agent->number)
                          : MAKE(agent_drain, .agent_id = agent->id, .has_move_volumes = true, .move_volumes = true);
}

/* An agent registers again with or without the mark, or its machine ends. */
static struct made random_ephemeral(struct draw *draw, const struct agent *agent) {
    if (agent->ephemeral && below(draw, 2))
        return MAKE(agent_leave, .agent = agent->number, .since = agent->since, .powered_off = below(draw, 4) != 0);
    Conclave__Log__Resources *resources = resources_to_log(&agent->total, NULL);
    struct made made = MAKE(agent_register, .uuid = {sizeof agent->uuid, (uint8_t *)(uintptr_t)agent->uuid},
                            .hostname = agent->hostname, .http = agent->http, .resources = resources,
                            .info = {agent->info.len, agent->info.data}, .version = agent->version,
                            .has_ephemeral = true, .ephemeral = !agent->ephemeral);
    conclave__log__resources__free_unpacked(resources, NULL);
    return made;
}

struct made volume_random(struct draw *draw, const struct state *state) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    const struct agent *agent = agent_draw(draw, state);
    const struct volume *volume = volume_draw(draw, state);
    uint32_t kind = below(draw, 64);
    config.has_level = true;
    config.level = state_leader(state)->index ? level_max() : 1;
    if (!state_leader(state)->index) return make_leader_seeded(1, "0123456789abcdef", &config);
    if (!state_keeps_volumes(state) && state_applied_index(state) >= RAISED_AT) return make_config(&config);
    if (kind == 0) return random_put(draw, state);
    if (kind < 23 && kind > 12 && agent && volume && volume_replicated(volume))
        return random_replica_step(draw, volume, agent);
    if (kind < 7 && agent) return random_inventory(draw, state, agent);
    if (kind < 10 && agent && volume) return random_wish(draw, volume, agent);
    if (kind == 10 && agent && state_keeps_volumes(state))
        return MAKE(agent_shutdown, .agent = agent->number, .registered = agent->registered,
                    .begun = below(draw, 4) != 0, .has_reboots = true, .reboots = below(draw, 2) != 0);
    if (kind == 11 && agent && state_keeps_volumes(state) && below(draw, 4) == 0) return random_ephemeral(draw, agent);
    if (kind == 12 && state_keeps_volumes(state) && below(draw, 16) == 0) {
        uint8_t hash[16] = {(uint8_t)(1 + below(draw, 4))};
        return MAKE(join_token_add, .hash = {sizeof hash, hash}, .agent = true, .expires_wall_ms = 2,
                    .has_warn_wall_ms = true, .warn_wall_ms = 1);
    }
    if (kind == 23 && agent && state_keeps_volumes(state)) return maintenance_random(draw, state, agent);
    return service_random(draw, state);
}
