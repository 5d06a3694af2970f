/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/lease_book.h"

#include "base/lease.h"

#define PROPOSE_AGAIN_MS 1000

struct entry {
    uint64_t due_ms; /* of its LeaseEnd */
    bool ended;
};

void lease_book_init(struct lease_book *book) {
    slab_init(&book->entries, sizeof(struct entry));
}

void lease_book_clear(struct lease_book *book) {
    slab_done(&book->entries);
}

bool lease_book_grant(struct lease_book *book, const struct lock *lock, uint64_t now_ms) {
    struct entry *entry = slab_get(&book->entries, lock->number);
    if (!entry) entry = slab_put(&book->entries, lock->number);
    if (entry->ended) return false;
    entry->due_ms = now_ms + lease_wait_ms(lock->lease_ms);
    return true;
}

bool lease_book_ends(struct lease_book *book, const struct lock *lock, uint64_t now_ms) {
    struct entry *entry = slab_get(&book->entries, lock->number);
    if (!entry) (void)lease_book_grant(book, lock, now_ms);
    if (!entry || now_ms < entry->due_ms) return false;
    *entry = (struct entry){.due_ms = now_ms + PROPOSE_AGAIN_MS, .ended = true};
    return true;
}

void lease_book_sweep(struct lease_book *book, const struct state *state, uint64_t from, uint64_t to) {
    for (uint64_t task = from; slab_next(&book->entries, task + 1, &task) && task <= to;)
        if (!state_lock_of(state, task)) slab_drop(&book->entries, task);
}
