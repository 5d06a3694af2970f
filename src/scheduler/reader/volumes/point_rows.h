/* SPDX-License-Identifier: Apache-2.0
 * Writes the restore points that a caller may see, as Points of point_api.proto and as metrics. */
#ifndef CONCLAVE_SCHEDULER_READER_VOLUMES_POINT_ROWS_H
#define CONCLAVE_SCHEDULER_READER_VOLUMES_POINT_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "scheduler/state/points/points.h"

#define POINT_ID_TEXT 17

/* Formats the ID of a restore point or a volume job. */
char *point_id_text(uint64_t id, char ret[POINT_ID_TEXT]);
/* Returns 0 unless the text is such an ID. */
uint64_t point_id_parse(const char *text);
const char *point_kind_word(const struct point *point);

void points_write(struct json_writer *w, const struct question *q, const struct view *view);
void point_metrics_write(struct json_writer *w, const struct view *view);

#endif
