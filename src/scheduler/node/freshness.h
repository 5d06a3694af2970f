/* SPDX-License-Identifier: Apache-2.0
 * Knows whether this master's state is recent enough to answer from.
 *
 * A master that starts has an old state or none, and one that was cut off or paused has missed entries. So a follower
 * makes one linearizable read whenever it finds a leader. It is fresh from then on, while it hears that leader and its
 * disk takes entries. */
#ifndef CONCLAVE_SCHEDULER_NODE_FRESHNESS_H
#define CONCLAVE_SCHEDULER_NODE_FRESHNESS_H

#include "scheduler/node/leader.h"

struct freshness { /* begins as all zero */
    bool ever;     /* it has caught up once since its start */
    /* private */
    bool asking;
    uint64_t term, asked_term; /* in which it has caught up, and in which it asks; 0: none */
    uint64_t tick_ms;
};

void freshness_tick(struct freshness *f, const struct leader *lead, uint64_t now_ms);
bool freshness_holds(const struct freshness *f, const struct leader *lead, uint64_t now_ms);

#endif
