/* SPDX-License-Identifier: Apache-2.0
 * Batches with the same role, user, priority, need, constraints and time limit are one kind, and one pool demand.
 * Each grant goes to the oldest of them. So 10,000 steps of a workflow cost the pool no more than one array.
 *
 * A batch is a kind by itself if it judges machines by its own tasks: by their number there, or by their failures. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/weight.h"
#include "scheduler/queue/private.h"
#include "wire/resources_use.h"

#define READY_COUNTED 256 /* places, where each has to be looked up in another batch */
#define RANK_REDUCED  4

struct kind_key {  /* without padding */
    uint64_t user; /* also determines the role and the priority */
    uint64_t constraints, traits, time_limit_ms, gang, no_requeue;
    uint64_t own; /* the batch, if it shares with none */
    struct resources_size size;
};

struct kind {
    struct batch_queue *q;
    struct kind_key key;
    struct resources_need need;
    struct demand *demand;
    struct ranking waiting; /* struct entry.in_kind, by number */
    uint64_t wanted;
    uint32_t members;
};

static struct entry *first_of(const struct kind *kind) {
    return RANKED_ENTRY(ranking_from(&kind->waiting, 0), struct entry, in_kind);
}

/* ---- how many ---- */

static bool waits_by_index(const struct batch *batch) {
    for (size_t i = 0; i < batch->parsed->n_after; i++)
        if (batch->parsed->after[i]->condition == AFTER(SAME_INDEX)) return true;
    return false;
}

uint32_t entry_wants(const struct batch_queue *q, const struct entry *e, const struct batch *batch) {
    uint32_t most = batch && q->now_ms >= e->backoff_ms ? batch_startable(q->view.state, batch) : 0, ready = 0;
    if (most <= e->granted.count) return 0;
    most -= (uint32_t)e->granted.count;
    if (!waits_by_index(batch)) ready = most;
    for (uint32_t place = 0; ready < most && ready < READY_COUNTED; place++, ready++)
        if ((place = place_next(q, e, batch, place)) == BATCH_NO_PLACE) break;
    return batch->parsed->gang ? ready == batch->count : ready;
}

static void wanted_set(struct entry *e, uint32_t wanted) {
    struct kind *kind = e->kind;
    kind->wanted += (uint64_t)wanted - e->wanted;
    if (wanted == 0) ranking_remove(&kind->waiting, &e->in_kind);
    if (wanted > 0 && e->wanted == 0) ranking_put(&kind->waiting, &e->in_kind, e->number);
    e->wanted = wanted;
    if (kind->wanted > 0) demand_order(kind->demand, first_of(kind)->number);
    demand_count(kind->demand, kind->wanted < INT32_MAX ? (uint32_t)kind->wanted : INT32_MAX);
}

/* ---- what the pool asks ---- */

static bool kind_meets(void *ctx, const struct agent *agent) {
    const struct kind *kind = ctx;
    return !placement_spec_unmet(state_batch(kind->q->view.state, first_of(kind)->number)->parsed->spec, agent);
}

static uint64_t kind_rank(void *ctx, const struct agent *agent) {
    const struct kind *kind = ctx;
    const struct batch_queue *q = kind->q;
    const struct entry *e = first_of(kind);
    const struct batch *batch = state_batch(q->view.state, e->number);
    if (placement_batch_beside(q->view.state, batch, agent, q->wall_ms).misfit != MISFIT_NONE) return RANK_NEVER;
    if (!kind->key.own) return 0;
    enum trust trust = batch_suspects_trust(e, agent);
    uint64_t rank = trust == TRUST_FULL ? 0 : RANK_REDUCED;
    uint32_t most = batch->policy.max_per_machine;
    if (kind->key.gang || (!most && trust < TRUST_TRIAL)) return rank;
    uint32_t planned = pool_planned_tasks(q->view.pool, BATCH_TAG(e->number), agent->number, 0);
    bool full = most && pool_batch_tasks(q->view.pool, e->number, agent->number) + planned >= most;
    return full || trust == TRUST_NONE || (trust == TRUST_TRIAL && planned > 0) ? RANK_NEVER : rank;
}

static bool kind_grant(void *ctx, const struct agent *agent, const struct resources *free_now) {
    struct kind *kind = ctx;
    struct batch_queue *q = kind->q;
    struct entry *e = first_of(kind);
    bool gang = kind->key.gang > 0;
    if (!gang && (q->starts >= QUEUE_STARTS_MAX || (!e->open && q->proposals.count >= QUEUE_COMMANDS_MAX)))
        return false;
    if (!e->open && bits_has(&q->due, e->number)) { /* it has changed since its last visit */
        wanted_set(e, entry_wants(q, e, state_batch(q->view.state, e->number)));
        if (e->wanted == 0) return !gang;
    }
    if (gang && !e->open) e->cursor = 0;
    if (!launch_add(q, e, kind->demand, agent, free_now)) { /* apply refuses what there is of a gang */
        entry_answered(q, e, false);
        wanted_set(e, 0);
        return !gang;
    }
    if (!gang || e->granted.count == kind->key.gang) wanted_set(e, e->wanted - 1);
    return true;
}

/* ---- coming and going ---- */

static struct kind *kind_at(uint64_t value) {
    return (struct kind *)(uintptr_t)value;
}

static bool is_like(const void *need, const void *key, uint64_t value) {
    const struct kind *kind = kind_at(value);
    return memcmp(&kind->key, key, sizeof kind->key) == 0 && resources_need_equal(&kind->need, need);
}

static struct kind *kind_new(struct batch_queue *q, const struct kind_key *key, const struct batch *batch,
                             struct batch_lane *lane) {
    static const struct demand_callbacks callbacks = {kind_meets, kind_rank, kind_grant};
    const struct demand_terms terms = {.framework = batch->framework,
                                       .need = &batch->policy.need,
                                       .constraints = key->constraints,
                                       .weight = judgement_weight(batch->parsed->spec),
                                       .packed = placement_states_size(&batch->policy),
                                       .service = BATCH_TAG(key->own),
                                       .batch = {.lane = lane,
                                                 .no_requeue = batch->parsed->no_requeue,
                                                 .priority = batch->parsed->priority,
                                                 .time_limit_ms = key->time_limit_ms,
                                                 .gang = batch->parsed->gang,
                                                 .per_machine = batch->policy.max_per_machine}};
    struct kind *kind = malloc(sizeof *kind);
    CHECK(kind);
    *kind = (struct kind){.q = q, .key = *key, .demand = demand_new(q->view.pool, &terms, &callbacks, kind)};
    resources_need_raise(&kind->need, &batch->policy.need);
    map_put(&q->kinds, hash64_of(key, sizeof *key), (uintptr_t)kind);
    return kind;
}

static void kind_join(struct batch_queue *q, struct entry *e, const struct batch *batch) {
    const struct kind_key key = {.user = e->user->id,
                                 .constraints = placement_constraints_hash(batch->parsed->spec),
                                 .traits = placement_batch_traits(batch),
                                 .time_limit_ms = batch_time_limit_ms(batch),
                                 .gang = batch->parsed->gang,
                                 .no_requeue = batch->parsed->no_requeue,
                                 .own = batch->policy.max_per_machine || entry_has_suspects(e) ? e->number : 0,
                                 .size = resources_size(&batch->policy.need.amounts)};
    e->kind = kind_at(map_get(&q->kinds, hash64_of(&key, sizeof key), is_like, &batch->policy.need, &key));
    if (!e->kind) e->kind = kind_new(q, &key, batch, e->user->lane);
    e->kind->members++;
}

void kind_leave(struct batch_queue *q, struct entry *e) {
    struct kind *kind = e->kind;
    if (!kind) return;
    wanted_set(e, 0);
    e->kind = NULL;
    if (--kind->members > 0) return;
    CHECK(map_drop(&q->kinds, hash64_of(&kind->key, sizeof kind->key), (uintptr_t)kind));
    demand_free(kind->demand);
    resources_need_done(&kind->need);
    free(kind);
}

void kind_follow(struct batch_queue *q, struct entry *e, const struct batch *batch, uint32_t wanted) {
    if (e->kind && !e->kind->key.own && entry_has_suspects(e)) kind_leave(q, e);
    if (e->kind && e->kind->key.time_limit_ms != batch_time_limit_ms(batch)) kind_leave(q, e);
    if (wanted == e->wanted) return;
    if (!e->kind) kind_join(q, e, batch);
    bool begins = e->kind->wanted == 0;
    wanted_set(e, wanted);
    if (begins && q->loading && q->now_ms > batch->since_ms)
        demand_waited(e->kind->demand, q->now_ms - batch->since_ms);
}

void kind_retry(const struct entry *e) {
    if (e->kind) demand_retry(e->kind->demand);
}

bool batch_queue_reclaims(const struct batch_queue *q, uint64_t batch) {
    const struct entry *e = slab_get(&q->entries, batch);
    return e && e->wanted > 0 && demand_reclaims_share(e->kind->demand);
}
