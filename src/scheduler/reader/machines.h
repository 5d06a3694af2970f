/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/machines: what each machine has, what is allocated, what is measured, and what is wrong with it. */
#ifndef CONCLAVE_SCHEDULER_READER_MACHINES_H
#define CONCLAVE_SCHEDULER_READER_MACHINES_H

#include "conclave/admin.pb-c.h"
#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void machines_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Writes the member `machines` with counts and sums. */
void machines_sum_write(struct json_writer *w, const struct state *state);
/* Returns `ret`, or NULL if nothing was measured. */
Conclave__Admin__Use *use_message(struct host_use use, Conclave__Admin__Use *ret);

#endif
