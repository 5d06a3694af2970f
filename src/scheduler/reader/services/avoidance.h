/* SPDX-License-Identifier: Apache-2.0
 * The machines that a service or job keeps away from, because its work has failed there. They would have capacity, so
 * nothing else explains why they stay empty. The rules are those of failures_rank in planner/wants.c. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_AVOIDANCE_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_AVOIDANCE_H

#include "scheduler/reader/view.h"
#include "scheduler/state/services/services.h"

#define AVOIDED_MAX 4 /* further machines are not named */

struct avoidance { /* borrows from the view */
    unsigned count;
    const struct agent *agents[AVOIDED_MAX];
    const struct task *witness; /* that has failed on the first; NULL: the state has none */
};

struct avoidance avoidance_of(const struct view *view, const struct service *service);
bool avoidance_has(const struct avoidance *avoidance, const struct agent *agent);

#endif
