/* SPDX-License-Identifier: Apache-2.0
 * Takes an offer back when it is older than offer_timeout_ms and somebody else could use it. Its framework is silent
 * from then on.
 *
 * A framework that has answered nothing since it subscribed has a tenth of that time, and the agent goes next to one
 * that answers. Else silent frameworks that subscribe again and again could hold every agent. But a leader that
 * is behind with reading cannot tell who is silent, and gives all the full time. */
#include "scheduler/pool/private.h"

#define LOOK_GAP_MS 1000 /* between two looks; a look that is cut short goes on where it ended */

#define BACKLOG_MS    5000 /* since its last answer, in which a framework still works through its offers */
#define BACKLOG_TIMES 10   /* the timeout, for the offers that it has not reached yet */

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

void pool_input_waits(struct pool *pool, bool waits) {
    pool->input_waits = waits;
}

bool unanswered_due(const struct pool *pool) {
    return pool->loans.count > 0 && pool->now_ms >= pool->look_ms && state_config(pool->view.state)->offer_timeout_ms;
}

void unanswered_take_back(struct pool *pool) {
    if (!unanswered_due(pool)) return;
    uint64_t timeout_ms = state_config(pool->view.state)->offer_timeout_ms;
    uint64_t lapsed_ms = least(timeout_ms, OFFER_LAPSED_MS), first_ms = least(timeout_ms, OFFER_FIRST_LEAST_MS);
    if (first_ms < timeout_ms / 10) first_ms = timeout_ms / 10;
    if (pool->input_waits) first_ms = lapsed_ms = timeout_ms;
    pool->look_ms = pool->now_ms + LOOK_GAP_MS;
    for (struct offer *offer; (offer = pool_offer_from(pool, pool->look_next)); pool->work -= WORK_LOOK) {
        struct loan *loan = loan_of(offer);
        uint64_t age_ms = pool->now_ms - offer->made_ms;
        if (age_ms < least(lapsed_ms, first_ms)) break; /* all later offers are younger still */
        if (pool->work <= 0) return;
        pool->look_next = offer->number + 1;
        if (offer->accepting) continue;
        struct subscriber *s = bidder_of(loan->leaf)->subscriber;
        if (age_ms < (s->answers ? timeout_ms : s->silent ? lapsed_ms : first_ms)) continue;
        /* Its answers to thousands of offers may wait for the leader, and not the other way round. */
        if (s->answered_ms && s->answered < offer->number && pool->now_ms < s->answered_ms + BACKLOG_MS &&
            s->answered_ms > offer->made_ms + POOL_PATIENCE_MS && age_ms < BACKLOG_TIMES * timeout_ms)
            continue;
        /* Before the full timeout, an offer is not rescinded for a rival that also leaves offers unanswered. */
        if (loan_wanted_elsewhere(pool, loan, age_ms < timeout_ms) != ANSWER_YES) continue;
        loan->machine->owed = true;
        loan_rescind(pool, loan, true);
        subscriber_lapsed(pool, s);
        pool->work -= WORK_OFFER;
    }
    pool->look_next = 0;
}
