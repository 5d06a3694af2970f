/* SPDX-License-Identifier: Apache-2.0
 * Explains that a service waits for other copies to make room (planner/room_requests.h). */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_ROOM_REASONS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_ROOM_REASONS_H

#include "base/buf.h"
#include "scheduler/state/services/services.h"

/* Appends a sentence and returns true if such a move is making progress. It lowers *budget by the work that it does. */
bool room_wait_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret);

#endif
