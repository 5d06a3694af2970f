/* SPDX-License-Identifier: Apache-2.0
 * The answers of Marathon's API that are read from the state: apps, their versions and tasks, groups and the queue. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_APP_ROWS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_APP_ROWS_H

#include "scheduler/reader/services/apps.h"
#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Writes the whole answer to QUESTION_APPS. */
void apps_write(struct json_writer *w, const struct question *q, const struct view *view);
/* Writes the app as the desired state had it. The view needs no `soft`. Only an owner of the service gets its
 * variables. */
void app_write(struct json_writer *w, const struct view *view, const struct service *service,
               struct desired_state desired, uint32_t embed);

#endif
