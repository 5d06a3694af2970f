/* SPDX-License-Identifier: Apache-2.0
 * Delays the switch to the replacement of a copy that makes room (room_requests.h). Pure.
 *
 * Nobody has asked for such a move, so it must be safer than an update. The old copy keeps serving until its
 * replacement listens too, and until the agents that route to it can learn the new address. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_ROOM_HANDOVER_H
#define CONCLAVE_SCHEDULER_PLANNER_ROOM_HANDOVER_H

#include "scheduler/planner/planner.h"

/* Whether the slot makes room for a copy that has failed over. That ends an outage, so it is never delayed. */
bool move_serves_failover(const struct state *state, const struct slot *moving);
/* Whether the slot's STEP_withdraw must wait. Ask again after POLL_MS. */
bool room_handover_holds(struct planner *p, const struct slot *slot);

#endif
