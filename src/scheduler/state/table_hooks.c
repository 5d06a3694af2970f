/* SPDX-License-Identifier: Apache-2.0
 * Creates, loads, checks and frees all tables of tables.h, by calling the hooks of their modules. */
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/batches/change.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/services/stack_change.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/volume_change.h"

/* Every hook is optional. `link` and `check` return NULL, or a static text that describes the fault. */
struct table_hooks {
    /* Replaces record_put in the loader, for a record whose derived members do not start as zeros. */
    void *(*put)(struct state *state, uint64_t number);
    /* Frees the derived members of a record when the state is freed. After a failed load, the record may be incomplete.
     * record_drop does not call this hook. */
    void (*release)(void *record);
    /* Validates the records of a snapshot and builds their indexes. All records have been read, but tasks are not
     * indexed yet. If a table has no `link`, the loader calls `check`. */
    const char *(*link)(struct state *state);
    /* Checks the invariants of the table for state_check. */
    const char *(*check)(const struct state *state);
};

#define NO_HOOKS .check = NULL
#define TABLE_ROW(number, name, fields, type, size, summary, member, last, ...)                                        \
    {RECORD_##fields, #member, sizeof(type), {__VA_ARGS__}},

static const struct table {
    enum record_kind kind;
    const char *name;
    size_t record_size;
    struct table_hooks hooks;
} tables[] = {TABLES(TABLE_ROW)};

#define TABLE_COUNT (sizeof tables / sizeof *tables)

void tables_init(struct state *state) {
    for (size_t i = 0; i < TABLE_COUNT; i++)
        slab_init(table_of(state, tables[i].kind), tables[i].record_size);
}

void tables_done(struct state *state) {
    for (size_t i = TABLE_COUNT; i-- > 0;) {
        struct slab_table *records = table_of(state, tables[i].kind);
        void *record;
        for (uint64_t number = 0; (record = slab_next(records, number, &number)); number++) {
            if (tables[i].hooks.release) tables[i].hooks.release(record);
            record_fields_done(tables[i].kind, record);
        }
        slab_done(records);
    }
#define INDEX_DONE(name) map_done(&state->name);
    TABLE_INDEXES(INDEX_DONE)
#undef INDEX_DONE
}

void *tables_put(struct state *state, enum record_kind kind, uint64_t number) {
    for (size_t i = 0; i < TABLE_COUNT; i++)
        if (tables[i].kind == kind && tables[i].hooks.put) return tables[i].hooks.put(state, number);
    return record_put(state, kind, number);
}

const char *tables_link(struct state *state) {
    const char *fault = NULL;
    for (size_t i = 0; i < TABLE_COUNT && !fault; i++) {
        if (tables[i].hooks.link)
            fault = tables[i].hooks.link(state);
        else if (tables[i].hooks.check)
            fault = tables[i].hooks.check(state);
    }
    return fault;
}

const char *tables_fault(const struct state *state, const char **ret_table) {
    const char *fault = NULL;
    for (size_t i = 0; i < TABLE_COUNT && !fault; i++) {
        *ret_table = tables[i].name;
        if (tables[i].hooks.check) fault = tables[i].hooks.check(state);
    }
    return fault;
}
