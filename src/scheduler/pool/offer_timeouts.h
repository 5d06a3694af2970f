/* SPDX-License-Identifier: Apache-2.0
 * Rescinds an offer that is older than offer_timeout_ms if somebody else could use it. Its framework is then
 * unresponsive.
 *
 * A framework that has answered nothing since it subscribed gets a tenth of that time, and the machine goes next to a
 * responsive one. Otherwise frameworks that subscribe again and again without answering could block every machine. But
 * a leader that is behind with reading cannot tell who has answered, and gives everybody the full time. */
#ifndef CONCLAVE_SCHEDULER_POOL_OFFER_TIMEOUTS_H
#define CONCLAVE_SCHEDULER_POOL_OFFER_TIMEOUTS_H

#include "scheduler/pool/pool.h"

struct allocation;

struct last_answer {                      /* private */
    uint64_t answered_offer, answered_ms; /* the offer that a framework has answered last, and when */
};

struct offer_timeouts { /* private */
    uint64_t next_check_ms;
    uint64_t offer_cursor; /* A check that has run out of work goes on at this offer. */
    bool input_waits;      /* pool_input_waits */
};

void offer_timeout_note_answer(const struct pool *pool, const struct allocation *allocation);
bool offer_timeouts_due(const struct pool *pool);
void offer_timeouts_run(struct pool *pool);

#endif
