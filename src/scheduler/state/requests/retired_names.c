/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/requests/retired_names.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

static uint64_t name_hash(const char *role, const char *name) {
    return 31 * hash64_of(role, strlen(role)) + hash64_of(name, strlen(name));
}

/* The tables share their numbers and their index, so the number may belong to the other table. */
static bool has_name(const void *table, const void *key, uint64_t number) {
    const struct retired_name *record = slab_get(table, number);
    const struct object_name *object = key;
    return record && !strcmp(record->name, object->name) && !strcmp(record->role, object->role);
}

static const struct retired_name *record_find(struct state *state, struct object_name object) {
    const struct slab_table *table = table_of(state, object.table);
    return slab_get(table,
                    map_get(&state->retired_names, name_hash(object.role, object.name), has_name, table, &object));
}

static uint64_t *floor_of(struct state *state, enum record_kind table) {
    return table == RECORD_RETIRED_STACK ? &state->stack_revision_floor : &state->service_revision_floor;
}

uint64_t retired_revision(struct state *state, struct object_name object) {
    const struct retired_name *record = record_find(state, object);
    return record ? record->revision : *floor_of(state, object.table);
}

uint64_t retired_ticket(struct state *state, const char *service) {
    const struct retired_name *record = record_find(state, (struct object_name){RECORD_RETIRED_SERVICE, "", service});
    return record ? record->ticket : 0;
}

/* A record that the current command has changed cannot be dropped, so the next call drops it. */
static void oldest_merge(struct state *state, enum record_kind table) {
    uint64_t number, *floor = floor_of(state, table);
    while (slab_count(table_of(state, table)) > RETIRED_NAMES_MAX) {
        const struct retired_name *oldest = slab_next(table_of(state, table), 0, &number);
        if (oldest->tally.touched) return;
        if (oldest->revision > *floor) *floor = oldest->revision;
        CHECK(map_drop(&state->retired_names, name_hash(oldest->role, oldest->name), number));
        record_drop(state, table, number);
    }
}

void name_retire(struct state *state, struct object_name object, uint64_t revision, uint64_t ticket) {
    if (state->config.level < RETIRED_NAMES_LEVEL) return;
    const struct retired_name *known = record_find(state, object);
    struct retired_name *record;
    if (known) {
        record = tally_touch(state, object.table, known->number);
    } else {
        record = record_put(state, object.table, ++state->retired_name_last);
        text_set(&record->role, object.role);
        text_set(&record->name, object.name);
        map_put(&state->retired_names, name_hash(object.role, object.name), record->number);
    }
    record->revision = revision;
    if (ticket > record->ticket) record->ticket = ticket;
    oldest_merge(state, object.table);
}

static bool table_link(struct state *state, enum record_kind table) {
    const struct retired_name *record;
    for (uint64_t number = 0; (record = slab_next(table_of(state, table), number, &number)); number++) {
        if (record_find(state, (struct object_name){table, record->role, record->name})) return false;
        map_put(&state->retired_names, name_hash(record->role, record->name), number);
    }
    return true;
}

const char *retired_names_link(struct state *state) {
    bool linked = table_link(state, RECORD_RETIRED_SERVICE) && table_link(state, RECORD_RETIRED_STACK);
    return linked ? NULL : "a retired name is stored twice";
}
