/* SPDX-License-Identifier: Apache-2.0
 * The grants of one cycle of the pool become one BatchLaunch for each batch. Their resources stay allocated until
 * it is applied (invariant no_overcommit), and their places are not granted again meanwhile. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/queue/private.h"
#include "wire/resources_many.h"

#define LAUNCH_STARTS  BATCH_GANG_MAX /* in one command, so that applying it does not hold the thread */
#define PAUSE_FIRST_MS 50
#define DOUBLINGS_MAX  7

struct proposal *proposal_new(struct batch_queue *q, struct proposal like) {
    struct proposal *proposal = malloc(sizeof *proposal);
    CHECK(proposal);
    *proposal = like;
    queue_init(&proposal->in_gathered);
    ranking_put(&q->proposals, &proposal->by_ticket, ++q->last_ticket);
    return proposal;
}

void proposal_free(struct batch_queue *q, struct proposal *proposal) {
    for (uint32_t i = 0; i < proposal->count; i++)
        resources_done(&proposal->starts[i].taken);
    q->starts -= proposal->count;
    ranking_remove(&q->proposals, &proposal->by_ticket);
    queue_remove(&proposal->in_gathered);
    bits_clear(&proposal->victims);
    free(proposal->starts);
    free(proposal);
}

void entry_answered(struct batch_queue *q, struct entry *e, bool effective) {
    (void)bits_add(&q->due, e->number);
    if (effective) e->refusals = 0;
    if (effective || q->now_ms < e->backoff_ms) return;
    e->backoff_ms = q->now_ms + ((uint64_t)PAUSE_FIRST_MS << e->refusals);
    e->refusals += e->refusals < DOUBLINGS_MAX;
}

uint32_t place_next(const struct batch_queue *q, const struct entry *e, const struct batch *batch, uint32_t from) {
    for (; from < batch->count; from++) {
        from = batch_ready_next(q->view.state, batch, from);
        if (from == BATCH_NO_PLACE || !bits_has(&e->granted, (uint64_t)from + 1)) return from;
    }
    return BATCH_NO_PLACE;
}

static struct start *start_append(struct batch_queue *q, struct entry *e) {
    if (!e->open || e->open->count == LAUNCH_STARTS) {
        e->open = proposal_new(q, (struct proposal){.type = PROPOSAL_LAUNCH, .batch = e->number});
        queue_push(&q->gathered, &e->open->in_gathered);
    }
    struct proposal *launch = e->open;
    if (launch->count == launch->capacity) {
        launch->capacity = launch->capacity ? 4 * launch->capacity : 4;
        struct start *grown = realloc(launch->starts, launch->capacity * sizeof *grown);
        CHECK(grown);
        launch->starts = grown;
    }
    q->starts++;
    q->grants++;
    return &launch->starts[launch->count++];
}

/* Each attempt gets other ports, so a port that a foreign process holds does not fail all of them. */
bool launch_add(struct batch_queue *q, struct entry *e, struct demand *demand, const struct agent *agent,
                const struct resources *free_now) {
    const struct batch *batch = state_batch(q->view.state, e->number);
    const struct resources_need *need = &batch->policy.need;
    struct start start = {.place = place_next(q, e, batch, e->cursor), .agent = agent->number};
    if (start.place == BATCH_NO_PLACE) start.place = place_next(q, e, batch, 0);
    if (start.place == BATCH_NO_PLACE) return false;
    start.attempt = batch_cell(batch, start.place).attempts + 1;
    const uint64_t seed[] = {e->number, start.place, start.attempt};
    bool plain = resources_need_is_plain(need) && resources_empty(&agent->stock);
    if (!plain && !resources_need_take_from(need, free_now, hash64_of(seed, sizeof seed), &start.taken)) return false;
    const struct resources *taken = plain ? &need->amounts : &start.taken;
    struct start *added = start_append(q, e);
    start.allocates = added == e->open->starts ||
                      !pool_allocate_more(demand, BATCH_TAG(e->number), agent->number, taken, e->open->starts->offer);
    if (start.allocates) start.offer = pool_allocate(demand, BATCH_TAG(e->number), agent->number, taken)->number;
    *added = start;
    e->cursor = start.place + 1;
    (void)bits_add(&e->granted, e->cursor);
    queue_user_charge(e, e->charged + 1);
    return true;
}

int launch_propose(struct batch_queue *q, struct proposal *launch) {
    Conclave__Log__BatchStart starts[LAUNCH_STARTS], *list[LAUNCH_STARTS];
    const uint32_t count = launch->count;
    ((struct entry *)slab_get(&q->entries, launch->batch))->open = NULL;
    queue_remove(&launch->in_gathered);
    for (uint32_t i = 0; i < count; i++) {
        const struct start *start = &launch->starts[i];
        conclave__log__batch_start__init(list[i] = &starts[i]);
        starts[i].place = start->place;
        starts[i].attempt = start->attempt;
        starts[i].agent = start->agent;
        if (resources_empty(&start->taken)) continue;
        starts[i].resources = resources_to_log(&start->taken, NULL);
        CHECK(starts[i].resources);
    }
    int rc =
        q->view.propose(q->view.ctx, COMMAND(batch_launch, .batch = launch->batch, .n_starts = count, .starts = list),
                        launch->by_ticket.key);
    for (uint32_t i = 0; i < count; i++)
        if (starts[i].resources) conclave__log__resources__free_unpacked(starts[i].resources, NULL);
    return rc;
}

bool launch_settle(struct batch_queue *q, struct entry *e, const struct proposal *launch,
                   const struct outcome *outcome) {
    const struct batch *batch = state_batch(q->view.state, e->number);
    bool any = false;
    for (uint32_t i = 0; i < launch->count; i++) {
        const struct start *start = &launch->starts[i];
        bool judged = outcome && i < outcome->task_count, launched = judged && outcome->tasks[i].launched;
        if (start->allocates) pool_return(q->view.pool, pool_offer(q->view.pool, start->offer));
        (void)bits_drop(&e->granted, (uint64_t)start->place + 1);
        any |= launched;
        if (launched) {
            batch_suspects_launched(q, e, start->agent, outcome->tasks[i].task);
            continue;
        }
        e->cursor = 0;
        if (judged && start->allocates && batch && batch_startable(q->view.state, batch))
            batch_suspects_refused(q, e, start->agent);
    }
    return any;
}
