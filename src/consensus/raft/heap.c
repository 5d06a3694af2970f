/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/heap.h"

#include <raft.h>
#include <stdbool.h>
#include <stdlib.h>
#include <uv.h>

#include "base/check.h"

#define BACKLOG_SHARE  64u /* A turn also frees this part of the backlog, so that no load can outgrow it. */
#define UNCACHED_BYTES 50000u

static _Thread_local struct {
    bool has_turns;
    size_t freed; /* in this turn */
    void **waiting;
    size_t count, room;
} here;

static void heap_free(void *data, void *block) {
    (void)data;
    if (!here.has_turns || here.freed++ < CORE_HEAP_TURN_BLOCKS) {
        free(block);
        return;
    }
    if (here.count == here.room) {
        here.room = 2 * here.room + CORE_HEAP_TURN_BLOCKS;
        void **grown = realloc(here.waiting, here.room * sizeof *grown);
        CHECK(grown);
        here.waiting = grown;
    }
    here.waiting[here.count++] = block;
}

static void *heap_malloc(void *data, size_t size) {
    (void)data;
    return malloc(size);
}

static void *heap_calloc(void *data, size_t count, size_t size) {
    (void)data;
    return calloc(count, size);
}

static void *heap_realloc(void *data, void *block, size_t size) {
    (void)data;
    return realloc(block, size);
}

static void *heap_aligned_alloc(void *data, size_t alignment, size_t size) {
    (void)data;
    return aligned_alloc(alignment, size);
}

static void heap_aligned_free(void *data, size_t alignment, void *block) {
    (void)alignment;
    heap_free(data, block);
}

static void install(void) {
    static struct raft_heap heap = {.malloc = heap_malloc,
                                    .free = heap_free,
                                    .calloc = heap_calloc,
                                    .realloc = heap_realloc,
                                    .aligned_alloc = heap_aligned_alloc,
                                    .aligned_free = heap_aligned_free};
    raft_heap_set(&heap);
}

void core_heap_install(void) {
    static uv_once_t once = UV_ONCE_INIT;
    uv_once(&once, install);
}

/* glibc lists freed blocks unsorted, and the first request that its caches cannot serve sorts 10,000 of them, which
 * takes 8 ms. This is such a request, so each turn pays only for the blocks that it has freed. */
static void freed_sort(void) {
    void *volatile block = malloc(UNCACHED_BYTES);
    free(block);
}

static void waiting_free(size_t most) {
    if (here.count == 0) return;
    for (; most > 0 && here.count > 0; most--)
        free(here.waiting[--here.count]);
    freed_sort();
    if (here.count > 0) return;
    free(here.waiting);
    here.waiting = NULL;
    here.room = 0;
}

size_t core_heap_turn(void) {
    waiting_free(CORE_HEAP_TURN_BLOCKS + here.count / BACKLOG_SHARE);
    here.has_turns = true;
    here.freed = 0;
    return here.count;
}

void core_heap_drain(void) {
    waiting_free(here.count);
    here.has_turns = false;
}
