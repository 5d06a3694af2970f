/* SPDX-License-Identifier: Apache-2.0
 * Chooses the machine for the secondary of a replicated volume, for replica_plan.h. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_REPLICA_SECONDARY_H
#define CONCLAVE_SCHEDULER_PLANNER_REPLICA_SECONDARY_H

#include "scheduler/planner/replica_status.h"

struct secondary_change {
    const struct agent *agent; /* NULL: the volume is to have no secondary */
    const char *why;           /* NULL: nothing changes */
};

/* Call this only while the primary serves. `cursor` is as in replica_plan_routine. */
struct secondary_change secondary_change_find(const struct volume_status *vs, uint32_t *cursor);

#endif
