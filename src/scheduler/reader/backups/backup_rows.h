/* SPDX-License-Identifier: Apache-2.0
 * The directory reader/backups describes off-site backups to users. This header writes the messages of
 * backup_api.proto, and the metrics. */
#ifndef CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ROWS_H
#define CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "scheduler/state/backups/backups.h"

#define BACKUPS_OFF_TEXT "the cluster has no off-site backups; run conclave backup setup URL"

void backups_write(struct json_writer *w, const struct question *q, const struct view *view);
void backup_status_write(struct json_writer *w, const struct question *q, const struct view *view);
void backup_metrics_write(struct json_writer *w, const struct view *view);

Conclave__Backup__Retention backup_target_retention(const struct backup_target *target);

#endif
