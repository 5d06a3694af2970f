/* SPDX-License-Identifier: Apache-2.0
 * The answer to QUESTION_PROXY: a packed conclave.site_work.Plan, with the routes of the cluster's proxy as a list and
 * as its file. It is empty without a proxy. */
#ifndef CONCLAVE_SCHEDULER_READER_PROXY_PLAN_H
#define CONCLAVE_SCHEDULER_READER_PROXY_PLAN_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void proxy_plan_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
