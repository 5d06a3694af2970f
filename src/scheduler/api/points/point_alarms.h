/* SPDX-License-Identifier: Apache-2.0
 * Alarms for snapshots that have failed or are late, and for restores that keep services stopped. */
#ifndef CONCLAVE_SCHEDULER_API_POINTS_POINT_ALARMS_H
#define CONCLAVE_SCHEDULER_API_POINTS_POINT_ALARMS_H

#include "base/alarms.h"
#include "scheduler/state/state.h"

void point_alarms(const struct state *state, uint64_t wall_ms, struct alarms *ret);

#endif
