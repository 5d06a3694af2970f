/* SPDX-License-Identifier: Apache-2.0
 * The answers about services and jobs, as catalog.proto describes them, and the overview of the web page. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_SERVICE_ROWS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_SERVICE_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void services_write(struct json_writer *w, const struct question *q, const struct view *view);
void service_write(struct json_writer *w, const struct question *q, const struct view *view);
void why_write(struct json_writer *w, const struct question *q, const struct view *view);
void overview_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Writes the text format of Prometheus into the writer's buffer. */
void service_metrics_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
