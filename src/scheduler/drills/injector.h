/* SPDX-License-Identifier: Apache-2.0
 * Injects the fault of a drill. Only the leader that has committed the step to DRILL_STARTING does so. A later leader
 * only asks the agents what has happened, so a fault is never repeated or injected late. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_INJECTOR_H
#define CONCLAVE_SCHEDULER_DRILLS_INJECTOR_H

#include "scheduler/drills/drills.h"
#include "scheduler/reader/drills/messages.h"
#include "scheduler/state/drills.h"

struct injector { /* belongs to one drill in one term */
    char *error;  /* why a part of the fault was not injected, or NULL */
    /* private */
    const struct drill_host *host;
    struct arena *arena;
    struct injector_agent *agents;
    uv_timer_t *kill_timer;
    uint64_t start_ms; /* the monotonic time of the fault; 0: this leader has not scheduled it */
    uint64_t send_ms;
};

void injector_init(struct injector *j, const struct drill_host *host, const struct drill *drill, struct arena *arena);
void injector_done(struct injector *j);
/* Schedules the fault for DRILL_LEAD_MS from now. */
void injector_start(struct injector *j, const struct drill *drill);
/* Repeats the order to each agent that has not reported its final state. */
void injector_tick(struct injector *j, const struct drill *drill);
void injector_status_take(struct injector *j, const struct drill *drill, uint32_t agent,
                          const Conclave__Drill__Status *status);
/* Returns the host name of an agent that has not reported this state, or NULL. */
const char *injector_awaited(const struct injector *j, const struct drill *drill, Conclave__Drill__Status__State state);

#endif
