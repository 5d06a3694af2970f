/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/offer_timeouts.h"

#include "scheduler/pool/private.h"

#define CHECK_INTERVAL_MS 1000 /* the time between two checks of all offers */

/* For so long after its last answer, a framework counts as working through its offers. */
#define BACKLOG_MS    5000
#define BACKLOG_TIMES 10 /* The offers that it has not reached yet get so many times the timeout. */

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

void pool_input_waits(struct pool *pool, bool waits) {
    pool->offer_timeouts.input_waits = waits;
}

bool offer_timeouts_due(const struct pool *pool) {
    return allocations_count(&pool->allocations) > 0 && pool->now_ms >= pool->offer_timeouts.next_check_ms &&
           state_config(pool->view.state)->offer_timeout_ms;
}

void offer_timeouts_run(struct pool *pool) {
    if (!offer_timeouts_due(pool)) return;
    uint64_t timeout_ms = state_config(pool->view.state)->offer_timeout_ms;
    uint64_t unresponsive_ms = least(timeout_ms, OFFER_UNRESPONSIVE_MS),
             first_ms = least(timeout_ms, OFFER_FIRST_MIN_MS);
    if (first_ms < timeout_ms / 10) first_ms = timeout_ms / 10;
    if (pool->offer_timeouts.input_waits) first_ms = unresponsive_ms = timeout_ms;
    pool->offer_timeouts.next_check_ms = pool->now_ms + CHECK_INTERVAL_MS;
    for (struct offer *offer; (offer = pool_offer_from(pool, pool->offer_timeouts.offer_cursor));
         pool->work -= WORK_VISIT) {
        struct allocation *allocation = allocation_of(offer);
        uint64_t age_ms = pool->now_ms - offer->made_ms;
        if (age_ms < least(unresponsive_ms, first_ms)) break; /* All later offers are newer still. */
        if (pool->work <= 0) return;
        pool->offer_timeouts.offer_cursor = offer->number + 1;
        if (offer->accepting) continue;
        struct subscriber *s = client_of(allocation->leaf)->subscriber;
        if (age_ms < (s->responsiveness == RESPONSIVE     ? timeout_ms
                      : s->responsiveness == UNRESPONSIVE ? unresponsive_ms
                                                          : first_ms))
            continue;
        /* Its answers to thousands of offers may be waiting for the leader to read them. */
        if (s->last_answer.answered_ms && s->last_answer.answered_offer < offer->number &&
            pool->now_ms < s->last_answer.answered_ms + BACKLOG_MS &&
            s->last_answer.answered_ms > offer->made_ms + POOL_OFFER_WAIT_MS && age_ms < BACKLOG_TIMES * timeout_ms)
            continue;
        /* Before the full timeout, an offer is not rescinded for a rival that also leaves offers unanswered. */
        if (offer_wanted_elsewhere(pool, allocation, age_ms < timeout_ms) != ANSWER_YES) continue;
        machine_flag_set(&allocation->machine->serving, SERVE_OFFER_IGNORED);
        offer_rescind(pool, allocation, true);
        subscriber_timed_out(pool, s);
        pool->work -= WORK_OFFER;
    }
    pool->offer_timeouts.offer_cursor = 0;
}

void offer_timeout_note_answer(const struct pool *pool, const struct allocation *allocation) {
    struct subscriber *s = client_of(allocation->leaf)->subscriber;
    s->last_answer.answered_offer = allocation->offer.number;
    s->last_answer.answered_ms = pool->now_ms;
}
