/* SPDX-License-Identifier: Apache-2.0
 * Tells an autoscaler which copies one more machine could take, and which machines nobody would miss. */
#ifndef CONCLAVE_SCHEDULER_READER_DEMAND_H
#define CONCLAVE_SCHEDULER_READER_DEMAND_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Writes the members of a Demand (admin.proto). */
void demand_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Writes its sums for /metrics/services. */
void demand_metrics_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
