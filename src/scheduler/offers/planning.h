/* SPDX-License-Identifier: Apache-2.0
 * Runs the planner of services (planner/planner.h) on the leader: it has the clocks, the timer and the proposals. */
#ifndef CONCLAVE_SCHEDULER_OFFERS_PLANNING_H
#define CONCLAVE_SCHEDULER_OFFERS_PLANNING_H

#include "scheduler/offers/offers.h"
#include "services/zones.h"

struct planning; /* opaque */

int planning_new(struct leader *lead, uv_loop_t *loop, struct agents *agents, struct offers *offers,
                 struct zones *zones, struct planning **ret);
/* Stops planning. The loop must run once more before planning_free. */
void planning_close(struct planning *p);
void planning_free(struct planning *p);
/* Forgets everything, because the term has ended. */
void planning_reset(struct planning *p);

/* Asks for a pass soon, because the state has changed. */
void planning_wake(struct planning *p);
/* Asks for a pass now and then, because steps also become due with time. */
void planning_tick(struct planning *p, uint64_t now_ms);
void planning_alarms(const struct planning *p, struct alarms *ret); /* TIME_ZONE */

#endif
