/* SPDX-License-Identifier: Apache-2.0
 * Remembers the restore points that agents have deleted for space although no other copy existed, so that every leader
 * can alert their owners. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_EVICTED_POINTS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_EVICTED_POINTS_H

#include "scheduler/state/points/points.h"

#define EVICTED_POINTS_MAX         256
#define EVICTED_POINTS_OF_ROLE_MAX 8
#define EVICTED_POINT_ALERT_MS     (UINT64_C(24) * 3600 * 1000)

/* Walks from the oldest to the newest. 0 begins, and NULL is the end. */
const struct evicted_point *state_evicted_point_next(const struct state *state, uint64_t number);
/* Whether the loss is still reported. The point may have been found on another machine since. */
bool evicted_point_is_reported(const struct state *state, const struct evicted_point *evicted);
/* Whether the point's data, or a later scheduled snapshot in its place, exists nowhere else. */
bool point_is_only_copy(const struct state *state, const struct point *point);

#endif
