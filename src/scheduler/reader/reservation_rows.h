/* SPDX-License-Identifier: Apache-2.0
 * The lists of reservations and of operations. */
#ifndef CONCLAVE_SCHEDULER_READER_RESERVATION_ROWS_H
#define CONCLAVE_SCHEDULER_READER_RESERVATION_ROWS_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"
#include "wire/json_write.h"
#include "wire/message_write.h"

/* conclave.catalog.Reservations */
void reservations_write(struct json_writer *w, const struct question *q, const struct view *view);
/* The member `persistent` of a conclave.catalog.Volume, if the volume is one. */
void persistent_write(struct json_writer *w, const struct state *state, const struct volume *volume);
/* The fields of GET_OPERATIONS: those that wait for their acknowledgement. */
void operations_write(struct message_writer *w, const struct view *view);

#endif
