/* SPDX-License-Identifier: Apache-2.0
 * Every master tells the others what the leader cannot observe: who was missing while there was no leader, and that it
 * is being stopped on purpose. Notes can be lost, which only makes the incident history less complete. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_GAP_OBSERVER_H
#define CONCLAVE_SCHEDULER_NOTIFY_GAP_OBSERVER_H

#include "scheduler/node/parts.h"
#include "scheduler/notify/gap_view.h"

struct gap_observer { /* private; starts as all zero */
    struct gap_view view;
    uint64_t ended_ms; /* of the gap that `view` describes */
    uint64_t due_ms;
    unsigned sends_left;
};

/* Sends this master's view of a gap that has just ended. Returns the view instead, once, if this master leads. */
const struct gap_view *gap_observer_tick(struct gap_observer *o, const struct master_parts *parts, uint64_t now_ms);
void gap_observer_announce_stop(const struct leader *lead, uint64_t now_ms);

#endif
