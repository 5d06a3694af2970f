/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/reader/batches writes the answers about batches (batch_api.proto). */
#ifndef CONCLAVE_SCHEDULER_READER_BATCHES_ANSWERS_H
#define CONCLAVE_SCHEDULER_READER_BATCHES_ANSWERS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "scheduler/state/batches/batches.h"

/* Returns NULL if there is no such batch for this caller. */
const struct batch *batch_in_sight(const struct state *state, const struct caller *caller, uint64_t number);
/* Writes the members of a Batch in brief. */
void batch_brief_write(struct json_writer *w, const struct state *state, const struct batch *batch, uint64_t wall_ms);

void batches_write(struct json_writer *w, const struct question *q, const struct view *view);
/* These write nothing if the batch was removed while the question waited. */
void batch_write(struct json_writer *w, const struct question *q, const struct view *view);
void batch_tasks_write(struct json_writer *w, const struct question *q, const struct view *view);
void batch_task_write(struct json_writer *w, const struct question *q, const struct view *view);
void batch_why_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
