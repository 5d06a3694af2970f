/* SPDX-License-Identifier: Apache-2.0
 * GET /roles and GET_ROLES. A role's resources include those of the roles below it. All roles have the weight 1. */
#ifndef CONCLAVE_SCHEDULER_READER_ROLE_ROWS_H
#define CONCLAVE_SCHEDULER_READER_ROLE_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "wire/message_write.h"

void roles_write(struct json_writer *w, const struct question *q, const struct view *view);
void roles_message_write(struct message_writer *w, const struct view *view);

#endif
