/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/debounce.h"

#include <string.h>

#include "base/check.h"
#include "base/hash.h"

static uint64_t key_of(const char *kind, const char *name) {
    return hash64_of(kind, strlen(kind)) * 31 + hash64_of(name, strlen(name));
}

static bool is_among(const uint64_t *keys, size_t count, uint64_t key) {
    for (size_t i = 0; i < count; i++)
        if (keys[i] == key) return true;
    return false;
}

/* Notes a difference in `next`, and returns whether it has lasted. */
static bool has_lasted(const struct debounce *last, struct debounce *next, uint64_t key, uint64_t now_ms) {
    struct difference *difference = &next->items[next->count++];
    *difference = (struct difference){key, now_ms};
    for (size_t i = 0; i < last->count; i++)
        if (last->items[i].key == key) difference->since_ms = last->items[i].since_ms;
    return now_ms - difference->since_ms >= DEBOUNCE_MS;
}

/* An end has the complement of the key, so that it does not inherit the age of the beginning. */
void debounce_look(struct debounce *d, const struct state *state, Conclave__Log__Trouble *const *seen, size_t count,
                   uint64_t now_ms, struct debounced *ret) {
    uint64_t keys[DEBOUNCE_SEEN_MAX] = {0}, open[NOTICES_MAX] = {0};
    size_t open_count = 0;
    struct debounce next = {0};
    CHECK(count <= DEBOUNCE_SEEN_MAX);
    ret->begun_count = ret->ended_count = 0;
    for (size_t i = 0; i < count; i++)
        keys[i] = key_of(seen[i]->kind, seen[i]->name);
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (n->end) continue;
        uint64_t key = open[open_count++] = key_of(n->kind, n->name);
        if (!is_among(keys, count, key) && has_lasted(d, &next, ~key, now_ms))
            ret->ended[ret->ended_count++] = n->number;
    }
    for (size_t i = 0; i < count; i++)
        if (!is_among(open, open_count, keys[i]) && !is_among(keys, i, keys[i]) &&
            has_lasted(d, &next, keys[i], now_ms))
            ret->begun[ret->begun_count++] = seen[i];
    *d = next;
}
