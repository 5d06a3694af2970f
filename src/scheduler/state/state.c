/* SPDX-License-Identifier: Apache-2.0
 * Creates, swaps and frees a state. It also begins a new incarnation of the cluster, which is the only change that no
 * command makes. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/batches/change.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/timeline.h"
#include "scheduler/state/volumes/volume_change.h"
#include "scheduler/state/voter_goal.h"

static void state_init(struct state *state) {
    *state = (struct state){.agent_next = 1, .framework_next = 1, .task_next = 1, .role_next = 1, .sequence_next = 1};
#define CONFIG_DEFAULT(number, key, kind, value, ...) state->config.key = value;
    CONFIG_KEYS(CONFIG_DEFAULT)
#undef CONFIG_DEFAULT
    state->config.level = 1;
    memcpy(state->cluster_name, "00000000", sizeof state->cluster_name);
    slab_init(&state->agents, sizeof(struct agent));
    slab_init(&state->frameworks, sizeof(struct framework));
    slab_init(&state->roles, sizeof(struct role));
    slab_init(&state->tasks, sizeof(struct task));
    tables_init(state);
    slab_init(&state->replicated, 1);
    slab_init(&state->volumes_moving, sizeof(uint64_t));
    slab_init(&state->host_paths, sizeof(uint64_t));
    queue_init(&state->history);
    queue_init(&state->removed);
    command_arena_init(&state->arena);
    state->scratch = calloc(1, sizeof *state->scratch);
    state->packing = calloc(1, sizeof *state->packing);
    CHECK(state->scratch && state->packing);
    record_begin(state, RECORD_LEADER, &state->leader);
}

static void state_done(struct state *state) {
    uint64_t number = 0;
    for (struct task *t = slab_next(&state->tasks, 0, &number); t; t = slab_next(&state->tasks, number + 1, &number))
        task_done(state, t);
    for (struct framework *f = slab_next(&state->frameworks, 0, &number); f;
         f = slab_next(&state->frameworks, number + 1, &number))
        framework_done(f);
    for (struct agent *a = slab_next(&state->agents, 0, &number); a; a = slab_next(&state->agents, number + 1, &number))
        agent_done(a);
    for (struct role *r = slab_next(&state->roles, 0, &number); r; r = slab_next(&state->roles, number + 1, &number))
        role_done(r);
    holdings_done(state);
    tables_done(state);
    slab_done(&state->replicated);
    slab_done(&state->volumes_moving);
    slab_done(&state->host_paths);
    slab_done(&state->tasks);
    slab_done(&state->roles);
    slab_done(&state->frameworks);
    slab_done(&state->agents);
    map_done(&state->agent_ids);
    map_done(&state->agent_uuids);
    map_done(&state->revoked_agents);
    map_done(&state->framework_ids);
    map_done(&state->role_names);
    map_done(&state->task_ids);
    interned_done(&state->interned);
    blobs_done(&state->blobs);
    state_snapshot_end(state);
    command_arena_done(&state->arena);
    members_done(state);
    leader_record_done(&state->leader);
    timeline_done(state);
    free(state->scratch->data);
    free(state->scratch);
    free(state->packing->data);
    free(state->packing);
    free(state->touched);
    bits_clear(&state->restocking);
    bits_clear(&state->restocked);
}

/* A queue head is pointed at by its first and last link, so it cannot simply be copied. */
static void queue_move(struct queue *to, struct queue *from) {
    if (queue_empty(from)) {
        queue_init(to);
        return;
    }
    *to = *from;
    to->next->prev = to;
    to->prev->next = to;
    queue_init(from);
}

void state_swap(struct state *a, struct state *b) {
    struct queue history, removed;
    state_snapshot_end(a);
    state_snapshot_end(b);
    command_arena_done(&a->arena);
    command_arena_done(&b->arena);
    struct state old = *a;
    queue_move(&history, &a->history);
    queue_move(&removed, &a->removed);
    *a = *b;
    queue_move(&a->history, &b->history);
    queue_move(&a->removed, &b->removed);
    *b = old;
    queue_move(&b->history, &history);
    queue_move(&b->removed, &removed);
    command_arena_init(&a->arena);
    command_arena_init(&b->arena);
}

struct state *state_new(void) {
    struct state *state = malloc(sizeof *state);
    CHECK(state);
    state_init(state);
    return state;
}

void state_free(struct state *state) {
    if (!state) return;
    state_done(state);
    free(state);
}

/* ---- a new incarnation ---- */

#define EPOCH_S UINT64_C(1735689600) /* 1 January 2025, in seconds since 1970 */

uint32_t state_incarnation_after(uint32_t before, uint64_t wall_ms) {
    uint32_t least = before < UINT32_MAX ? before + 1 : before;
    uint64_t seconds = wall_ms / 1000 > EPOCH_S ? wall_ms / 1000 - EPOCH_S : 0;
    if (seconds > UINT32_MAX) seconds = UINT32_MAX;
    return seconds > least ? (uint32_t)seconds : least;
}

void state_begin_incarnation(struct state *state, uint32_t incarnation, uint64_t index) {
    CHECK(incarnation > state->incarnation && index >= state->applied_index);
    state->incarnation = incarnation;
    state->applied_index = index;
    state->applied_n = 0;
    state->principals_unconfirmed = state_access_on(state);
    join_tokens_expire(state, UINT64_MAX);
    volumes_begin_incarnation(state);
    volume_jobs_begin_incarnation(state);
    backups_begin_incarnation(state);
    drills_begin_incarnation(state);
    cluster_ops_begin_incarnation(state);
    deployments_begin_incarnation(state);
    services_begin_incarnation(state);
    locks_begin_incarnation(state);
    batches_begin_incarnation(state);
}

void state_begin_members(struct state *state, bool (*keep)(void *ctx, uint64_t id, const char *peer), void *ctx,
                         uint64_t highest) {
    for (uint32_t i = state->member_count; i-- > 0;)
        if (!keep(ctx, state->members[i].id, state->members[i].peer)) member_drop(state, i);
    voter_goal_put(state, (struct voter_goal){0});
    if (highest > state->member_last) state->member_last = highest;
    uint64_t room = STATE_MEMBER_ID_MAX - state->member_last;
    state->member_last += room < STATE_INCARNATION_MEMBERS ? room : STATE_INCARNATION_MEMBERS;
}
