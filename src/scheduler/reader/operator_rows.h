/* SPDX-License-Identifier: Apache-2.0
 * The messages of the operator API that tell of records: GET_STATE, its parts, GET_ROLES, and SUBSCRIBED. */
#ifndef CONCLAVE_SCHEDULER_READER_OPERATOR_ROWS_H
#define CONCLAVE_SCHEDULER_READER_OPERATOR_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "wire/message_write.h"

#define OPERATOR_HEARTBEAT_S 15

/* Appends the Response to the question's call. For SUBSCRIBE it appends the record of the first event. */
void operator_answer_write(const struct question *q, const struct view *view, struct buf *ret);

/* Each writes one field of that name. */
void field_task(struct message_writer *w, const char *name, const struct view *view, const struct task *task);
void field_agent(struct message_writer *w, const char *name, const struct view *view, const struct agent *agent);
void field_framework(struct message_writer *w, const char *name, const struct view *view, const struct framework *f);

/* The newest state that is known: an end counts although earlier updates are not acknowledged yet. */
uint32_t task_newest_state(const struct task *task);

#endif
