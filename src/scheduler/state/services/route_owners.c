/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/route_owners.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define KEY_DIGITS  16
#define RANK_DIGITS 8

#define CRASH_LOOP_FAILURES 2     /* in a row */
#define RECOVERY_MS         60000 /* for which a copy must be ready to end a crash loop */
#define SLOTS_JUDGED        16

struct route_entry {
    uint64_t key;
    struct route_holder holder;
    size_t next; /* the next entry with this key, from 1; 0: none */
};

/* ---- stored ranks ---- */

static uint64_t hex_read(const char *text, unsigned digits) {
    uint64_t number = 0;
    for (unsigned i = 0; i < digits; i++)
        number = number << 4 | ((unsigned)(text[i] <= '9' ? text[i] - '0' : text[i] - 'a' + 10) & 0xf);
    return number;
}

int32_t service_route_rank(const struct service *service, uint64_t key) {
    const char *at = service->route_ranks;
    for (size_t left = strlen(at) / ROUTE_RANK_BYTES; left; left--, at += ROUTE_RANK_BYTES)
        if (hex_read(at, 2) == key >> 56 && hex_read(at, KEY_DIGITS) == key)
            return (int32_t)hex_read(at + KEY_DIGITS, RANK_DIGITS);
    return 0;
}

char *route_rank_write(uint64_t key, int32_t rank, char *at) {
    if (!rank) return at;
    return at + snprintf(at, ROUTE_RANK_BYTES + 1, "%016" PRIx64 "%08" PRIx32 " ", key, (uint32_t)rank);
}

/* ---- the table ---- */

static bool has_key(const void *entries, const void *key, uint64_t place) {
    return ((const struct route_entry *)entries)[place - 1].key == *(const uint64_t *)key;
}

static size_t first_entry(const struct route_table *t, uint64_t key) {
    return map_get(&t->by_key, key, has_key, t->entries, &key);
}

static size_t entry_add(struct route_table *t, struct route_entry entry) {
    if (t->entry_count == t->capacity) {
        t->capacity = 2 * t->capacity + 16;
        t->entries = realloc(t->entries, t->capacity * sizeof *t->entries);
    }
    CHECK(t->entries);
    t->entries[t->entry_count++] = entry;
    return t->entry_count;
}

void route_table_want(struct route_table *table, const struct ingress *ingress) {
    for (uint32_t i = 0; i < ingress->route_count; i++) {
        uint64_t key = ingress->routes[i];
        if (!first_entry(table, key)) map_put(&table->by_key, key, entry_add(table, (struct route_entry){.key = key}));
    }
}

bool route_holder_precedes(const struct route_holder *a, const struct route_holder *b) {
    if (!a->service || !b->service) return a->service != NULL;
    return a->rank != b->rank ? a->rank > b->rank : a->running && !b->running;
}

static void holder_raise(struct route_holder *best, const struct route_holder *other) {
    if (route_holder_precedes(other, best)) *best = *other;
}

static bool is_stack(const struct route_holder *holder, uint32_t framework, const char *stack) {
    return holder->service->framework == framework && !strcmp(holder->stack, stack);
}

/* Consecutive services of one stack share an entry, which keeps the lists short. */
static void version_enter(struct route_table *t, const struct service *s, const struct version *v,
                          enum route_scope scope) {
    if (!v) return;
    if (scope == ROUTES_ALL) route_table_want(t, &v->ingress);
    for (uint32_t i = 0; i < v->ingress.route_count; i++) {
        uint64_t key = v->ingress.routes[i];
        size_t first = first_entry(t, key);
        if (!first) continue;
        const struct route_holder holder = {s, v->parsed->stack, service_route_rank(s, key), !s->stopped && s->count};
        struct route_holder *latest = &t->entries[first - 1].holder;
        if (!latest->service || is_stack(latest, s->framework, holder.stack))
            holder_raise(latest, &holder);
        else
            map_change(&t->by_key, key, first, entry_add(t, (struct route_entry){key, holder, first}));
    }
}

void route_table_fill(struct route_table *table, const struct state *state, enum route_scope scope) {
    table->state = state;
    if (scope != ROUTES_ALL && !table->entry_count) return;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        bool changed = scope == ROUTES_WANTED_BEFORE && s->tally.touched;
        if (changed ? s->before.removed : s->removed) continue;
        version_enter(table, s, state_version(state, changed ? s->before.version : s->version), scope);
        version_enter(table, s, state_version(state, s->previous), scope);
    }
}

void route_table_done(struct route_table *table) {
    free(table->entries);
    map_done(&table->by_key);
}

/* A service that has been updated, or whose failures did not begin with its first copy, counts as started. */
static bool has_started(const struct state *state, const struct service *s) {
    const struct slot *slot = service_slot_after(s, NULL);
    if (s->counts.ready || state_version(state, s->version)->ordinal > 1) return true;
    if (!slot) return false;
    if (slot->attempt > s->attempt_floor + slot->failures + 1) return true;
    for (unsigned i = 0; i <= SLOT_ENDS; i++) {
        const struct task *copy = i < SLOT_ENDS ? slot_end(state, slot, i) : state_task(state, slot->task);
        if (copy && copy->started_wall_ms) return true;
    }
    return false;
}

/* A single crash does not count, because the route would then move between applications at every restart. */
static bool keeps_crashing(const struct state *state, const struct service *s) {
    const struct slot *slot = NULL;
    for (unsigned n = 0; n < SLOTS_JUDGED && (slot = service_slot_after(s, slot)); n++) {
        bool has_recovered = slot->ready_ms && state_cluster_ms(state) >= slot->ready_ms + RECOVERY_MS;
        bool is_failing = slot->result != SLOT_OPEN || (slot->failures >= CRASH_LOOP_FAILURES && !has_recovered);
        if (!is_failing || slot->old_task) return false;
    }
    return true;
}

enum standby_condition { STANDBY_NEVER_STARTED, STANDBY_CRASHING, STANDBY_WORKING };

static enum standby_condition standby_condition_of(const struct state *state, const struct service *s) {
    if (!has_started(state, s)) return STANDBY_NEVER_STARTED;
    return keeps_crashing(state, s) ? STANDBY_CRASHING : STANDBY_WORKING;
}

/* A failed deployment that was left behind must not keep the route from a later one. */
static void standby_raise(const struct state *state, struct route_holder *best, const struct route_holder *other) {
    const enum standby_condition condition = standby_condition_of(state, other->service);
    if (!best->service || condition == standby_condition_of(state, best->service))
        holder_raise(best, other);
    else if (condition > standby_condition_of(state, best->service))
        *best = *other;
}

struct route_contest route_contest_of(const struct route_table *table, uint64_t key, uint32_t framework,
                                      const char *stack) {
    struct route_contest c = {0};
    for (size_t at = first_entry(table, key); at; at = table->entries[at - 1].next) {
        const struct route_holder *holder = &table->entries[at - 1].holder;
        if (!holder->service) continue;
        if (holder->service->framework == framework && holder->running && holder->rank < 0)
            standby_raise(table->state, &c.standby, holder);
        if (is_stack(holder, framework, stack)) {
            holder_raise(&c.own, holder);
        } else if (holder->service->framework != framework) {
            c.foreign = *holder;
        } else {
            holder_raise(&c.rival, holder);
            if (holder->running) holder_raise(&c.active, holder);
            if (holder->rank < c.lowest_rank) c.lowest_rank = holder->rank;
        }
    }
    return c;
}

const struct route_holder *route_winning_rival(const struct route_contest *contest) {
    const struct route_holder *own = &contest->own;
    const struct route_holder *winner = route_holder_precedes(&contest->rival, own) ? &contest->rival : own;
    if ((!winner->running || winner->rank < 0) && contest->standby.service) winner = &contest->standby;
    return winner->service == own->service ? NULL : winner;
}
