/* SPDX-License-Identifier: Apache-2.0
 * Explains that a service waits for other copies to make room (planner/room_requests.h). */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_ROOM_REASONS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_ROOM_REASONS_H

#include "base/buf.h"
#include "scheduler/state/services/services.h"

/* Appends a sentence and returns true if such a move is making progress. It lowers *budget by the work that it does. */
bool room_wait_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret);
/* Appends a clause if such a move is stuck. */
void room_stall_say(const struct state *state, const struct service *waiting, int64_t *budget, struct buf *ret);
/* Whether the slot's old copy still serves, so that a problem of its replacement affects only the waiting service. */
bool slot_serves_while_displaced(const struct state *state, const struct slot *slot);

#endif
