/* SPDX-License-Identifier: Apache-2.0
 * Keeps a draining copy running after its x-drain period while some machine may still send it requests. Pure.
 *
 * The machines are asked as soon as the copy leaves discovery, so an ordinary update takes no longer. After the last
 * receipt, the copy gets some time for the requests in flight. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_WAITS_DRAIN_WAIT_H
#define CONCLAVE_SCHEDULER_PLANNER_WAITS_DRAIN_WAIT_H

#include "scheduler/planner/planner.h"

#define DRAIN_WAIT_MS       60000 /* at most, after the x-drain period */
#define DRAIN_SETTLE_MAX_MS 5000  /* after the last receipt; it is half of a shorter x-drain period */

struct drain_wait { /* of one copy */
    uint64_t task;
    uint64_t mark;       /* of the routes without it */
    uint64_t settled_ms; /* monotonic; 0: receipts are missing */
};

struct route_check { /* the last answer of the view, which serves a whole visit; begins as all zeros */
    uint64_t version, mark;
    bool is_applied;
};

enum drain_verdict {
    DRAIN_FREE,   /* no copy of the slot waits for anything but its x-drain period */
    DRAIN_POLLS,  /* look again after POLL_MS */
    DRAIN_DELAYS, /* likewise, and STEP_kill must not be taken */
};

enum drain_verdict drain_wait_judge(struct planner *p, const struct slot *slot, struct route_check *check);

#endif
