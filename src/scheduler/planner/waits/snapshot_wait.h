/* SPDX-License-Identifier: Apache-2.0
 * A snapshot freezes the writers of a volume, which can fail the health checks of the services that query them. Pure.
 *
 * The leader therefore does not replace an unhealthy copy before it could have passed a check after the pause. It does
 * not know when the pause begins, or who queries whom, so any snapshot in the copy's role counts. The wait is limited
 * by `max-pause`, however long the snapshot copies files. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_WAITS_SNAPSHOT_WAIT_H
#define CONCLAVE_SCHEDULER_PLANNER_WAITS_SNAPSHOT_WAIT_H

#include "scheduler/planner/planner.h"

/* Whether STEP_cure of the slot is delayed. This may scan all volume jobs. */
bool snapshot_delays_cure(const struct state *state, const struct slot *slot, const struct planner_now *now);

#endif
