/* SPDX-License-Identifier: Apache-2.0
 * Names the batch that keeps a copy of a service from its machine, or that is being evicted. */
#ifndef CONCLAVE_SCHEDULER_READER_BATCHES_OBSTACLES_H
#define CONCLAVE_SCHEDULER_READER_BATCHES_OBSTACLES_H

#include "scheduler/reader/view.h"
#include "scheduler/state/services/services.h"

/* Appends a clause, if no machine has capacity for the slot's next copy and one would have without the tasks of
 * batches. Each machine and task that it looks at is taken from the budget. */
void batch_obstacle_say(const struct view *view, const struct slot *slot, int64_t *budget, struct buf *ret);

#endif
