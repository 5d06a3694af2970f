/* SPDX-License-Identifier: Apache-2.0
 * What the answer about one batch says of single tasks. */
#ifndef CONCLAVE_SCHEDULER_READER_BATCHES_TASKS_H
#define CONCLAVE_SCHEDULER_READER_BATCHES_TASKS_H

#include "scheduler/reader/batches/answers.h"

/* Writes `notice` if the task runs, and is being evicted or is on a machine that drains. The task may be NULL. */
void batch_notice_write(struct json_writer *w, const struct state *state, const struct task *task);
/* Each writes one member of a Batch: `failures` and `lost`. */
void batch_failures_write(struct json_writer *w, const struct view *view, const struct batch *batch);
void batch_losses_write(struct json_writer *w, const struct view *view, const struct batch *batch);

#endif
