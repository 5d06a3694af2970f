/* SPDX-License-Identifier: Apache-2.0
 * Says why the next task of a batch does not start. None of it is stored. */
#ifndef CONCLAVE_SCHEDULER_READER_BATCHES_WAITS_H
#define CONCLAVE_SCHEDULER_READER_BATCHES_WAITS_H

#include "scheduler/reader/view.h"
#include "scheduler/state/batches/batches.h"

#define BATCH_REASON_BYTES 8192

enum batch_wait {
    BATCH_WAIT_NONE,
    BATCH_WAIT_INPUT,
    BATCH_WAIT_HELD,
    BATCH_WAIT_DEPENDENCY,
    BATCH_WAIT_MAX_RUNNING,
    BATCH_WAIT_SECRET,
    BATCH_WAIT_STARTING,
    BATCH_WAIT_AVOIDING, /* only batch_why_write can tell it from the last */
    BATCH_WAIT_LIMIT,    /* from here on it lacks capacity */
    BATCH_WAIT_OVER_LIMIT,
    BATCH_WAIT_NO_MACHINE,
    BATCH_WAIT_BEHIND,
    BATCH_WAIT_GATHERING,
    BATCH_WAIT_FULL,
    BATCH_WAIT_RECLAIMING /* only batch_why_write can tell it from those before */
};

/* Both take the machines and batches that they look at from *budget (diagnosis.h). */

/* Appends the reason. */
enum batch_wait batch_wait_say(const struct view *view, const struct batch *b, int64_t *budget, struct buf *ret);
/* Returns how many tasks would start if there were further machines. An empty one like *ret_like would take one. */
uint32_t batch_demand(const struct view *view, const struct batch *b, int64_t *budget, const struct agent **ret_like);

#endif
