/* SPDX-License-Identifier: Apache-2.0
 * Writes the volumes that a caller may see, as Volumes of catalog.proto and as metrics. */
#ifndef CONCLAVE_SCHEDULER_READER_VOLUMES_VOLUME_ROWS_H
#define CONCLAVE_SCHEDULER_READER_VOLUMES_VOLUME_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

void volumes_write(struct json_writer *w, const struct question *q, const struct view *view);
void volume_metrics_write(struct json_writer *w, const struct view *view);
/* Replaces `ret` with a metric's name and its first two labels, without the closing brace. */
void volume_series_begin(struct buf *ret, const char *metric, const char *role, const char *name);

#endif
