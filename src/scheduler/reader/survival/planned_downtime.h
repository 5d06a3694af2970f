/* SPDX-License-Identifier: Apache-2.0
 * Predicts what a roll does to each service, as a Forecast of roll.proto. A roll moves copies before it takes their
 * host, so only a service whose ready copies are all on one host, and cannot leave it, is down. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_PLANNED_DOWNTIME_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_PLANNED_DOWNTIME_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void planned_downtime_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
