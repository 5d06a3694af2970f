/* SPDX-License-Identifier: Apache-2.0
 * Writes the JSON that answers a question. The state thread does it for short answers, the reader's thread for long
 * ones: nothing here may touch anything but its arguments. */
#ifndef CONCLAVE_SCHEDULER_READER_ANSWER_H
#define CONCLAVE_SCHEDULER_READER_ANSWER_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Parts of struct soft that the question needs. */
unsigned answer_parts(const struct question *q);
const char *answer_type(const struct question *q); /* its Content-Type */
/* Appends the answer; ret->failed says that it did not fit. */
void answer_write(const struct question *q, const struct view *view, struct buf *ret);

#endif
