/* SPDX-License-Identifier: Apache-2.0
 * Tells clients where the copies of services are. Both forms list only the copies that slot_listed names. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_DISCOVERY_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_DISCOVERY_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void endpoints_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Writes the whole array that Prometheus' http_sd reads: one target for each TCP port. */
void targets_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
