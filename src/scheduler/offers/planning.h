/* SPDX-License-Identifier: Apache-2.0
 * Runs the planner of services (planner/planner.h) on a master: it has the clocks, the timer and the proposals. */
#ifndef CONCLAVE_SCHEDULER_OFFERS_PLANNING_H
#define CONCLAVE_SCHEDULER_OFFERS_PLANNING_H

#include "scheduler/offers/offers.h"
#include "scheduler/planner/planner.h"
#include "services/spec/zones.h"

struct planning; /* opaque */

int planning_new(struct leader *lead, uv_loop_t *loop, struct agents *agents, struct offers *offers,
                 struct zones *zones, struct planning **ret);
/* Stops planning. The loop must run once more before planning_free. */
void planning_close(struct planning *p);
void planning_free(struct planning *p);
/* Forgets everything of the last term, and begins the next if this master is current. It comes before offers_reset. */
void planning_reset(struct planning *p);

/* Has the planner run soon, if it has something to do. */
void planning_wake(struct planning *p);
/* Every master calls it, because followers keep the reservations of slots too. */
void planning_tick(struct planning *p, uint64_t now_ms);
struct planner *planning_planner(const struct planning *p);
void planning_alarms(const struct planning *p, struct alarms *ret); /* TIME_ZONE, WORK_FAILS */

#endif
