/* SPDX-License-Identifier: Apache-2.0
 * The list of stacks, as catalog.proto describes it. A stack has no record: it is the services of one role
 * that name it. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_STACK_ROWS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_STACK_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void stacks_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
