/* SPDX-License-Identifier: Apache-2.0
 * One reader's way through the ring. The cursor holds only a position, so a slow reader keeps no events alive. If the
 * ring drops events that the reader has not seen, the reader gets a line `reset`: no event is ever left out
 * silently. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_CURSOR_H
#define CONCLAVE_SCHEDULER_EVENTS_CURSOR_H

#include "scheduler/events/query.h"
#include "scheduler/events/ring.h"

#define EVENT_STEP_LOOKS 4096        /* events that one step looks at */
#define EVENT_STEP_BYTES (32u << 10) /* a step ends with the line that passes this */

struct event_cursor {
    struct event_query query;
    bool started; /* the line `start` is written */
    /* private */
    uint64_t master;
    uint32_t incarnation;
    struct event_id position; /* the reader has everything up to here */
    struct event_id searched; /* the search for the last events has passed everything behind this */
};

enum event_step {
    EVENT_STEP_MORE, /* call again */
    EVENT_STEP_WAIT, /* the reader has all that the ring has */
    EVENT_STEP_END   /* the last line is written */
};

void event_cursor_init(struct event_cursor *cursor, const struct event_query *query, const struct event_ring *ring,
                       uint64_t master, uint32_t incarnation);
/* Appends the next lines, perhaps none. */
enum event_step event_cursor_step(struct event_cursor *cursor, const struct event_ring *ring, struct buf *ret);
/* Appends a line that tells a started reader its position, and the leader (0: none is known). */
void event_cursor_heartbeat(const struct event_cursor *cursor, uint64_t leader, struct buf *ret);

#endif
