/* SPDX-License-Identifier: Apache-2.0
 * Who has which share of the cluster, and why a framework gets offers or none (roles.proto). */
#ifndef CONCLAVE_SCHEDULER_READER_SHARES_H
#define CONCLAVE_SCHEDULER_READER_SHARES_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* GET /conclave/v1/roles */
void role_shares_write(struct json_writer *w, const struct question *q, const struct view *view);
/* GET /conclave/v1/frameworks/why */
void framework_why_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Appends the metrics of roles, if the caller may see all roles. */
void role_metrics_write(struct json_writer *w, const struct view *view);

#endif
