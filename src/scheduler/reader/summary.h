/* SPDX-License-Identifier: Apache-2.0
 * GET /state-summary: agents and frameworks with the counts of their tasks, completed ones too. */
#ifndef CONCLAVE_SCHEDULER_READER_SUMMARY_H
#define CONCLAVE_SCHEDULER_READER_SUMMARY_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void summary_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
