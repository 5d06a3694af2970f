/* SPDX-License-Identifier: Apache-2.0
 * The newest events of a master, in bounded memory. An event is copied with its texts, because the records that it
 * names may be gone when somebody reads it. Blocks are allocated as they are needed, and the oldest one is used again
 * when the ring is full. The ring knows nothing of its readers, so they cost the commit path nothing. */
#ifndef CONCLAVE_SCHEDULER_EVENTS_RING_H
#define CONCLAVE_SCHEDULER_EVENTS_RING_H

#include "scheduler/events/event.h"

#define EVENT_BLOCK_BYTES (32u << 10)

struct event_ring {
    struct event_id oldest, newest; /* it has every event behind `oldest`, up to `newest` */
    /* private */
    struct event_block **blocks; /* by number, modulo `capacity` */
    struct event_block *tail;    /* NULL while the ring is empty */
    size_t capacity;
    uint64_t first, end; /* numbers of the blocks in use; none of them is empty */
};

/* A place between two events. It is valid until the ring changes. */
struct event_place {
    uint64_t block;
    size_t offset;
};

/* The ring takes at most `bytes`, but at least two blocks. */
void event_ring_init(struct event_ring *ring, size_t bytes);
void event_ring_done(struct event_ring *ring);

/* Ids must grow. */
void event_ring_add(struct event_ring *ring, const struct cluster_event *event);
/* Notes that all events of this log entry were added. */
void event_ring_reach(struct event_ring *ring, uint64_t index);
/* Forgets all events, because a snapshot of entry `index` has replaced the state. */
void event_ring_restart(struct event_ring *ring, uint64_t index);

/* Returns the place behind all events up to `position`. */
struct event_place event_ring_seek(const struct event_ring *ring, struct event_id position);
/* Both step over one event, whose texts are borrowed from the ring. False: there is none in that direction. */
bool event_ring_next(const struct event_ring *ring, struct event_place *place, struct cluster_event *ret);
bool event_ring_previous(const struct event_ring *ring, struct event_place *place, struct cluster_event *ret);

#endif
