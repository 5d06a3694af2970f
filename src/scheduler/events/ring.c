/* SPDX-License-Identifier: Apache-2.0
 * An event in a block is its head, its texts with their terminators, and its size in two bytes. That size lets a reader
 * walk backwards. */
#include "scheduler/events/ring.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

struct __attribute__((packed)) head {
    struct event_id id;
    uint64_t wall_ms, term, leader;
    uint8_t type;
    unsigned task_state : 7, job : 1;
    uint8_t lens[EVENT_TEXTS]; /* a text of length 0 is left out */
};

#define STORED_MAX (sizeof(struct head) + (size_t)EVENT_TEXTS * (EVENT_TEXT_MAX + 1) + 2)

struct event_block {
    struct event_id last;
    size_t used;
    uint8_t data[EVENT_BLOCK_BYTES - sizeof(struct event_id) - sizeof(size_t)];
};

void event_ring_init(struct event_ring *ring, size_t bytes) {
    size_t blocks = bytes / EVENT_BLOCK_BYTES;
    *ring = (struct event_ring){.capacity = blocks < 2 ? 2 : blocks};
    ring->blocks = calloc(ring->capacity, sizeof(struct event_block *));
    CHECK(ring->blocks);
    event_ring_restart(ring, 0);
}

void event_ring_done(struct event_ring *ring) {
    for (size_t i = 0; i < ring->capacity; i++)
        free(ring->blocks[i]);
    free(ring->blocks);
    *ring = (struct event_ring){0};
}

void event_ring_restart(struct event_ring *ring, uint64_t index) {
    ring->first = ring->end = 0;
    ring->tail = NULL;
    ring->oldest = ring->newest = event_id_behind(index);
}

void event_ring_reach(struct event_ring *ring, uint64_t index) {
    ring->newest = event_id_behind(index);
}

static const struct event_block *block_at(const struct event_ring *ring, uint64_t number) {
    return ring->blocks[number % ring->capacity];
}

static void block_begin(struct event_ring *ring) {
    if (ring->end - ring->first == ring->capacity) ring->oldest = block_at(ring, ring->first++)->last;
    struct event_block **slot = &ring->blocks[ring->end++ % ring->capacity];
    if (!*slot) *slot = malloc(sizeof **slot);
    CHECK(*slot);
    ring->tail = *slot;
    ring->tail->used = 0;
}

void event_ring_add(struct event_ring *ring, const struct cluster_event *event) {
    if (!ring->tail || ring->tail->used + STORED_MAX > sizeof ring->tail->data) block_begin(ring);
    struct event_block *block = ring->tail;
    struct head head = {event->id,
                        event->wall_ms,
                        event->term,
                        event->leader,
                        (uint8_t)event->type,
                        event->task_state & 0x7fu,
                        event->job,
                        {0}};
    uint8_t *begin = block->data + block->used, *at = begin + sizeof head;
    memcpy(begin, &head, sizeof head);
    for (unsigned i = 0; i < EVENT_TEXTS; i++) {
        size_t len = event->texts[i] ? strnlen(event->texts[i], EVENT_TEXT_MAX) : 0;
        if (len == 0) continue;
        begin[offsetof(struct head, lens) + i] = (uint8_t)len;
        memmove(at, event->texts[i], len); /* GCC would inline memcpy as `rep movs`, which is slow for short texts */
        at[len] = '\0';
        at += len + 1;
    }
    size_t size = (size_t)(at - begin) + 2;
    store_u16(at, (uint16_t)size);
    block->used += size;
    block->last = ring->newest = event->id;
}

/* Returns the bytes that the event takes. */
static size_t stored_read(const uint8_t *begin, struct cluster_event *ret) {
    struct head head;
    size_t size = sizeof head;
    memcpy(&head, begin, sizeof head);
    *ret = (struct cluster_event){head.id,   head.wall_ms,    head.term, head.leader,
                                  head.type, head.task_state, head.job,  {0}};
    for (unsigned i = 0; i < EVENT_TEXTS; i++) {
        if (head.lens[i] == 0) continue;
        ret->texts[i] = (const char *)begin + size;
        size += head.lens[i] + 1u;
    }
    return size + 2;
}

bool event_ring_next(const struct event_ring *ring, struct event_place *place, struct cluster_event *ret) {
    if (place->block == ring->end) return false;
    const struct event_block *block = block_at(ring, place->block);
    place->offset += stored_read(block->data + place->offset, ret);
    if (place->offset == block->used) *place = (struct event_place){place->block + 1, 0};
    return true;
}

bool event_ring_previous(const struct event_ring *ring, struct event_place *place, struct cluster_event *ret) {
    if (place->offset == 0) {
        if (place->block == ring->first) return false;
        place->offset = block_at(ring, --place->block)->used;
    }
    const uint8_t *data = block_at(ring, place->block)->data;
    place->offset -= load_u16(data + place->offset - 2);
    (void)stored_read(data + place->offset, ret);
    return true;
}

struct event_place event_ring_seek(const struct event_ring *ring, struct event_id position) {
    uint64_t low = ring->first, high = ring->end;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (event_id_less(position, block_at(ring, middle)->last))
            high = middle;
        else
            low = middle + 1;
    }
    struct event_place place = {low, 0}, behind = place;
    struct cluster_event event;
    while (event_ring_next(ring, &behind, &event) && !event_id_less(position, event.id))
        place = behind;
    return place;
}
