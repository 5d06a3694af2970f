/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/headcount.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* Returns the place of the key, or where it would stand. */
static uint32_t headcount_place(const struct headcount *t, uint64_t key) {
    uint32_t low = 0, high = t->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (t->rows[middle].key < key)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t headcount_get(const struct headcount *t, uint64_t key) {
    uint32_t at = headcount_place(t, key);
    return at < t->count && t->rows[at].key == key ? t->rows[at].members : 0;
}

void headcount_add(struct headcount *t, uint64_t key) {
    uint32_t at = headcount_place(t, key);
    if (!t->rows || at == t->count || t->rows[at].key != key) {
        t->rows = realloc(t->rows, (t->count + 1) * sizeof *t->rows);
        CHECK(t->rows);
        memmove(t->rows + at + 1, t->rows + at, (t->count++ - at) * sizeof *t->rows);
        t->rows[at] = (struct headcount_row){.key = key};
    }
    t->rows[at].members++;
    t->least = 0;
}

void headcount_drop(struct headcount *t, uint64_t key) {
    uint32_t at = headcount_place(t, key);
    CHECK(at < t->count && t->rows[at].key == key);
    if (--t->rows[at].members == 0) memmove(t->rows + at, t->rows + at + 1, (--t->count - at) * sizeof *t->rows);
    t->least = 0;
}

void headcount_done(struct headcount *t) {
    free(t->rows);
    *t = (struct headcount){0};
}

uint32_t headcount_least(struct headcount *t) {
    for (uint32_t i = t->least ? t->count : 0; i < t->count; i++)
        if (i == 0 || t->rows[i].members < t->least) t->least = t->rows[i].members;
    return t->least;
}
