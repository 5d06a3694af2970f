/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/holdings.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "wire/resources_use.h"

/* Only sums that are not empty have an entry. */
struct holding {
    uint64_t key;
    struct resources used;
    struct holding *next, **link;
};

static uint64_t key_of(uint32_t framework, uint32_t role) {
    return (uint64_t)framework << 32 | role;
}

static uint64_t key_hash(uint64_t key) {
    return key * UINT64_C(0x9e3779b97f4a7c15) >> 32;
}

static struct holding *entry_of(uint64_t value) {
    return (struct holding *)(uintptr_t)value;
}

static bool has_key(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return entry_of(value)->key == *(const uint64_t *)key;
}

static struct holding *find(const struct holdings *all, uint64_t key) {
    return entry_of(map_get(&all->index, key_hash(key), has_key, NULL, &key));
}

static void add(struct holdings *all, uint64_t key, const struct resources *taken) {
    struct holding *h = find(all, key);
    if (!h) {
        h = calloc(1, sizeof *h);
        CHECK(h);
        h->key = key;
        h->next = all->first;
        if (h->next) h->next->link = &h->next;
        all->first = h;
        map_put(&all->index, key_hash(key), (uintptr_t)h);
    }
    resources_sum_add(&h->used, taken);
}

/* The first entry has no link, because a state may be moved. */
static void drop(struct holdings *all, struct holding *h) {
    CHECK(map_drop(&all->index, key_hash(h->key), (uintptr_t)h));
    *(h->link ? h->link : &all->first) = h->next;
    if (h->next) h->next->link = h->link;
    resources_done(&h->used);
    free(h);
}

static void sub(struct holdings *all, uint64_t key, const struct resources *taken) {
    struct holding *h = find(all, key);
    if (!h) return; /* the task has no scalars */
    resources_sum_sub(&h->used, taken);
    if (resources_empty(&h->used)) drop(all, h);
}

static void both_add(struct holdings *all, uint32_t framework, uint32_t role, const struct resources *taken) {
    if (!resources_have_scalars(taken)) return;
    add(all, key_of(framework, role), taken);
    add(all, key_of(ALL_FRAMEWORKS, role), taken);
}

static void all_drop(struct holdings *all) {
    for (struct holding *h = all->first, *next; h; h = next) {
        next = h->next;
        resources_done(&h->used);
        free(h);
    }
    map_done(&all->index);
    all->first = NULL;
}

const struct resources *state_holding(const struct state *state, uint32_t framework, uint32_t role) {
    static const struct resources nothing;
    const struct holding *h = find(&state->holdings, key_of(framework, role));
    return h ? &h->used : &nothing;
}

const struct role *state_role_by_name(const struct state *state, const char *name) {
    return role_find(state, name);
}

void holdings_add(struct state *state, uint32_t framework, uint32_t role, const struct resources *taken) {
    both_add(&state->holdings, framework, role, taken);
}

void holdings_sub(struct state *state, uint32_t framework, uint32_t role, const struct resources *taken) {
    sub(&state->holdings, key_of(framework, role), taken);
    sub(&state->holdings, key_of(ALL_FRAMEWORKS, role), taken);
}

bool holdings_sound(const struct state *state) {
    struct holdings anew = {0};
    for (const struct task *task = state_task_next(state, 0); task; task = state_task_next(state, task->number)) {
        if (!task->holds) continue;
        struct resources taken = task_resources(task);
        both_add(&anew, task->framework, task_role(task), &taken);
        resources_done(&taken);
    }
    bool sound = map_count(&anew.index) == map_count(&state->holdings.index);
    for (const struct holding *h = anew.first; h && sound; h = h->next) {
        const struct holding *kept = find(&state->holdings, h->key);
        sound = kept && resources_equal(&kept->used, &h->used);
    }
    all_drop(&anew);
    return sound;
}

void holdings_done(struct state *state) {
    all_drop(&state->holdings);
}
