/* SPDX-License-Identifier: Apache-2.0
 * The directory reader/drills answers what a drill needs to know about the whole state: whether the cluster is healthy
 * and idle, what the fault would do (plan.h), and what has happened to the tasks. */
#ifndef CONCLAVE_SCHEDULER_READER_DRILLS_SURVEY_H
#define CONCLAVE_SCHEDULER_READER_DRILLS_SURVEY_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Writes a packed conclave.drill.Survey. */
void drill_survey_write(struct json_writer *w, const struct question *q, const struct view *view);
void drill_metrics_write(struct json_writer *w, const struct view *view);

#endif
