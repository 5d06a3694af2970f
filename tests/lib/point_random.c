/* SPDX-License-Identifier: Apache-2.0 */
#include "point_random.h"

#include <string.h>

#include "scheduler/state/command.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/volumes/replicas.h"
#include "stack_random.h"
#include "volume_random.h"

#define MAKE(...)    signed_make(COMMAND(__VA_ARGS__)->message)
#define SHOP         .stack = (char *)"shop", .role = (char *)"*"
#define CAPABILITIES (CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS | CAPABILITY_REPLICATES)

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

static struct made signed_make(Conclave__Log__Command *command) {
    command->principal = (char *)"ada";
    return make_packed(command);
}

static uint64_t id_next(const struct state *state) {
    return state_applied_index(state) + 1;
}

static const struct volume *volume_draw(struct draw *draw, const struct state *state) {
    const struct volume *chosen = NULL;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        if (volume_agent(state, v) && !volume_is_path(v) && (!chosen || below(draw, 2))) chosen = v;
    return chosen;
}

static const struct point *point_draw(struct draw *draw, const struct state *state) {
    const struct point *chosen = NULL;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        if (!chosen || below(draw, 3) == 0) chosen = p;
    return chosen;
}

/* The volume's agent reports what the masters expect. */
static struct made honest_inventory(const struct state *state, const struct volume *v) {
    Conclave__Log__VolumeFound found = CONCLAVE__LOG__VOLUME_FOUND__INIT, *list = &found;
    const struct agent *agent = volume_agent(state, v);
    uint64_t number = v->number;
    bool is_gone = v->phase == VOLUME_REMOVING;
    if (agent->status != AGENT_ACTIVE) return MAKE(agent_returned, .agent = agent->number);
    found.role = v->role;
    found.name = v->name;
    found.condition = FOUND(KEPT);
    found.has_mark = found.has_generation = true;
    found.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)v->mark};
    found.generation = v->generation;
    return MAKE(agent_inventory, .agent = agent->number, .registered = agent->registered, .capabilities = CAPABILITIES,
                .found = &list, .n_found = !is_gone, .absent = &number, .n_absent = is_gone);
}

/* Reports a point of the volume: the one that the job creates, or any if `job` is NULL. */
static struct made random_report(struct draw *draw, const struct state *state, const struct volume *v,
                                 const struct volume_job *job) {
    Conclave__Points__Point p = CONCLAVE__POINTS__POINT__INIT, *list = &p;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    Conclave__Points__Writer writer = CONCLAVE__POINTS__WRITER__INIT, *writers = &writer;
    const struct agent *agent = volume_agent(state, v);
    const struct point *other = point_draw(draw, state);
    uint64_t absent = other ? other->id : 0;
    size_t absent_count = other && (other->removing || below(draw, 4) == 0);
    writer.service = (char *)"db";
    writer.index = 1 + (below(draw, 4) == 0);
    origin.writers = &writers;
    origin.n_writers = origin.revision = origin.replicated_bytes = 1;
    origin.stack = (char *)"shop";
    origin.ticket = job ? job->ticket : state_last_ticket(state);
    origin.has_ticket = origin.has_revision = origin.has_replicated_bytes = true;
    p.id = job ? volume_job_point_id(job, 0, v->home) : id_next(state);
    if (!job && below(draw, 8) == 0) p.id = absent;
    p.cause = job ? job->cause : 1 + below(draw, POINT_CAUSE(RESTORE));
    if (!job && v->phase == VOLUME_REMOVING) p.cause = POINT_CAUSE(REMOVAL);
    p.kind = p.cause <= POINT_CAUSE(EXPORT) ? POINT_KIND(SNAPSHOT) : POINT_KIND(TRASH);
    if (p.cause == POINT_CAUSE(RESTORE)) p.kind = POINT_KIND(REPLACED);
    p.role = v->role;
    p.volume = v->name;
    p.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)v->mark};
    p.wall_ms = p.bytes = p.pause_us = id_next(state);
    p.job = job ? job->id : 0;
    p.damaged = below(draw, 16) == 0;
    p.has_mark = p.has_bytes = p.has_pause_us = p.has_job = p.has_damaged = true;
    p.origin = below(draw, 8) ? &origin : NULL;
    return MAKE(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list, .n_found = 1,
                .absent = &absent, .n_absent = absent_count, .evicted = &list, .n_evicted = absent_count);
}

static struct made random_step(struct draw *draw, const struct state *state, const struct volume_job *job) {
    uint64_t epochs[VOLUME_JOB_ITEMS_MAX] = {0};
    uint32_t first = 0, kind = below(draw, 24);
    const struct volume *v = NULL;
    for (uint32_t i = job->item_count; i-- > 0;) {
        v = state_volume(state, volume_job_item(state, job, i)->volume);
        if (v) epochs[i] = volume_job_epoch(v);
    }
    if (kind == 0) return MAKE(volume_job_cancel, .job = job->id, .has_force = true, .force = below(draw, 2));
    if (kind < 12 && v && volume_agent(state, v) && (job->committed || !volume_job_restores(job)))
        return random_report(draw, state, v, job);
    Conclave__Log__VolumeJobStep__What what = kind == 12 ? VOLUME_JOB_STEP(PROGRESS) : VOLUME_JOB_STEP(ADVANCE);
    if (kind == 13 || (kind > 19 && !volume_job_restores(job))) what = VOLUME_JOB_STEP(FAIL);
    return MAKE(volume_job_step, .job = job->id, .phase = job->phase, .what = what, .epochs = epochs,
                .n_epochs = job->item_count, .items = &first, .n_items = 1, .detail = (char *)"no space",
                .has_failure = true, .failure = 2, .has_copied_bytes = true, .copied_bytes = 1);
}

static struct made random_protection(struct draw *draw) {
    static const char *const names[] = {"", "data", "data", "no/name"};
    Conclave__Log__Protection p = CONCLAVE__LOG__PROTECTION__INIT, *list = &p;
    char *cleared = (char *)names[below(draw, 4)];
    p.volume = (char *)names[below(draw, 4)];
    p.enabled = below(draw, 4) != 0;
    p.schedule = below(draw, 2) ? (char *)"@hourly" : NULL;
    p.has_keep = p.has_max_pause_ms = true;
    p.max_pause_ms = p.keep = below(draw, 3);
    return MAKE(protection_set, SHOP, .protections = &list, .n_protections = 1, .cleared = &cleared, .n_cleared = 1);
}

static struct made random_rollback(struct draw *draw, const struct state *state, const struct stack_record *stack) {
    bool with_data = below(draw, 2), force = below(draw, 2);
    const uint64_t choice = state_config(state)->level >= SKIPPED_DATA_LEVEL ? state_applied_index(state) : 0;
    const struct agent *skipped = choice % 3 == 1 ? state_agent_next(state, 0) : NULL;
    return MAKE(stack_rollback, SHOP, .to = stack->revisions[below(draw, stack->revision_count)]->ordinal,
                .latest = stack_latest(stack)->number, .has_job = true, .job = id_next(state), .has_with_data = true,
                .with_data = with_data, .has_force = true, .force = force, .has_keep_secrets = true,
                .keep_secrets = force, .has_prepare_data = choice % 2, .prepare_data = true,
                .has_skipped_machines = skipped != NULL,
                .skipped_machines = {16, skipped ? (uint8_t *)(uintptr_t)skipped->uuid : NULL});
}

/* A step of the leader, or a report from another machine than the point's home. */
static struct made mirror_command(struct draw *draw, const struct state *state, const struct point *point) {
    Conclave__Points__Point p = CONCLAVE__POINTS__POINT__INIT, *list = &p;
    Conclave__Log__MirrorFailure failure = CONCLAVE__LOG__MIRROR_FAILURE__INIT, *failures = &failure;
    const struct agent *agent = state_agent_next(state, below(draw, 3));
    const uint32_t kind = below(draw, 8);
    if (!agent) return MAKE(point_mirror, .point = point->id, .what = MIRROR_STEP(ADD));
    if (kind < 4)
        return MAKE(point_mirror, .point = point->id, .what = 1 + kind,
                    .machine = {16, (uint8_t *)(uintptr_t)agent->uuid});
    p.id = failure.point = point->id;
    p.kind = point->kind;
    p.cause = point->cause;
    p.role = point->role;
    p.volume = point->name;
    p.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)point->mark};
    p.damaged = below(draw, 8) == 0;
    p.has_mark = p.has_damaged = true;
    failure.error = (char *)"no space";
    return MAKE(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list,
                .n_found = kind < 6, .absent = &p.id, .n_absent = kind == 6, .leaving = &p.id, .n_leaving = kind == 7,
                .staying = &p.id, .n_staying = kind == 5, .failures = &failures, .n_failures = kind == 7);
}

static struct made volume_command(struct draw *draw, const struct state *state, const struct volume *v) {
    uint64_t number = v->number;
    uint32_t kind = below(draw, 12);
    if (kind < 4) return honest_inventory(state, v);
    if (kind < 7) return random_report(draw, state, v, NULL);
    if (kind < 9) return MAKE(volume_remove, .volume = number, .has_purge = true, .purge = below(draw, 4) == 0);
    return MAKE(volume_snapshot, .job = id_next(state), .volumes = &number, .n_volumes = 1, .cause = 1 + below(draw, 4),
                .has_ticket = true, .ticket = state_last_ticket(state));
}

struct made point_random(struct draw *draw, const struct state *state) {
    if (!state_keeps_points(state)) return stack_random(draw, state);
    const struct volume_job *job = active_volume_job_after(state, NULL);
    const struct stack_record *stack = state_stack(state, "*", "shop");
    const struct volume *volume = volume_draw(draw, state);
    const struct point *point = point_draw(draw, state);
    uint64_t id = point ? point->id : 0;
    uint32_t kind = below(draw, 64);
    /* Almost any change to the stack ends a rollback, so most of them get time to finish. */
    if (job && job->with_data && below(draw, 16))
        return volume_job_awaited_task(state, job) && kind > 3 ? service_random(draw, state)
                                                               : random_step(draw, state, job);
    if (kind == 0) return random_protection(draw);
    if (kind == 1) return MAKE(point_remove, .points = &id, .n_points = 1, .reason = 1 + below(draw, 3));
    if (kind == 2)
        return MAKE(volume_restore, .job = id_next(state), .point = id,
                    .new_name = below(draw, 8) ? NULL : (char *)"wal");
    if (kind < 5 && stack) return random_rollback(draw, state, stack);
    if (kind < 13 && volume) return volume_command(draw, state, volume);
    if (kind < 21 && job) return random_step(draw, state, job);
    if (kind > 59 && point && state_keeps_mirrors(state)) return mirror_command(draw, state, point);
    return kind % 2 ? volume_random(draw, state) : stack_file_random(draw, state);
}
