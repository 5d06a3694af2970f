/* SPDX-License-Identifier: Apache-2.0
 * One round of offers: it takes offers back that nobody answers, and offers what is free. Pure: it reads the state,
 * changes the book, and asks its caller for the rest.
 *
 * A round takes an offer back when it is older than offer_timeout_ms and another framework could use it. The silent
 * framework then comes after all that answer, until it sends ACCEPT, DECLINE or REVIVE. It would otherwise get the same
 * agent again, because a framework that does nothing has the smallest share.
 *
 * A framework that has answered nothing since it subscribed has a tenth of that time, and the agent goes next to one
 * that answers. Else silent frameworks that subscribe again and again could hold every agent.
 *
 * A round takes some milliseconds at most. In a large cluster it looks at some of the agents, and the next round
 * continues behind them. A pass is over when every agent had its turn. */
#ifndef CONCLAVE_SCHEDULER_OFFER_ROUND_H
#define CONCLAVE_SCHEDULER_OFFER_ROUND_H

#include "scheduler/allocator/offer_book.h"
#include "scheduler/state/state.h"

/* How long a framework that let its last offer run out may keep the next one, if another framework could use it. A
 * refusal lasts as long by default. */
#define OFFER_LAPSED_MS 5000

/* The least time for a first answer, unless offer_timeout_ms itself is shorter. */
#define OFFER_FIRST_LEAST_MS 1000

/* The most ended tasks that a framework may leave unacknowledged on an agent; a tenth of the agent's --tasks-max if
 * that is less. Beyond it the agent is not offered to that framework. Each such task takes a place on the agent. */
#define OFFER_ENDED_MAX 1000

struct offer_view {
    const struct state *state;
    void *ctx;
    bool (*subscribed)(void *ctx, uint32_t framework);        /* it has a stream that takes offers */
    bool (*here)(void *ctx, uint32_t agent);                  /* its link is open: it can be sent a launch */
    uint32_t (*tasks_max)(void *ctx, uint32_t agent);         /* tasks that it can hold; 0: not known */
    void (*taken_back)(void *ctx, const struct offer *offer); /* the offer ends, and its framework must hear of it */
    /* The constraints and offer filters of the role let it have these resources. NULL: there are none. */
    bool (*wanted)(void *ctx, uint32_t framework, uint32_t role, const struct agent *agent,
                   const struct resources *free_now);
};

/* What one round does at most. */
#define ROUND_AGENTS_MAX 5000 /* looked at */
#define ROUND_OFFERS_MAX 500  /* A round may make this many twice: first for owed agents (book_owed), then for all. */

/* Runs one round. Its new offers are numbered from the value that book->next_number had before the call. True: the pass
 * over the agents is not over, and another round should follow soon. */
bool offer_round(struct offer_book *book, const struct offer_view *view, uint64_t now_ms);

#endif
