/* SPDX-License-Identifier: Apache-2.0
 * Lists what a lost site would need from elsewhere: registry images, and host paths that services only read. */
#ifndef CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_DEPENDENCIES_H
#define CONCLAVE_SCHEDULER_READER_BACKUPS_BACKUP_DEPENDENCIES_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Writes the members `dependencies` and `dependencies_left_out` of the backup status. */
void backup_dependencies_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
