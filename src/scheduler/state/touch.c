/* SPDX-License-Identifier: Apache-2.0
 * Tracks the records that a command creates, changes or drops, for the snapshot in progress and for the hash. change.c
 * settles them. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

static void touched_push(struct state *state, enum record_kind kind, void *record) {
    if (state->touched_count == state->touched_cap) {
        state->touched_cap = state->touched_cap ? state->touched_cap * 2 : 64;
        state->touched = realloc(state->touched, state->touched_cap * sizeof *state->touched);
        CHECK(state->touched);
    }
    state->touched[state->touched_count++] = (struct touched_record){.kind = kind, .record = record};
}

void agent_touch(struct state *state, struct agent *agent) {
    if (agent->touched) return;
    if (state->epoch.active) epoch_save(state, RECORD_AGENT, agent->number);
    touched_push(state, RECORD_AGENT, agent);
    state->touched[state->touched_count - 1].before.agent = (struct agent_before){agent->vacating};
    agent->touched = true;
}

void framework_touch(struct state *state, struct framework *framework) {
    if (framework->touched) return;
    if (state->epoch.active) epoch_save(state, RECORD_FRAMEWORK, framework->number);
    touched_push(state, RECORD_FRAMEWORK, framework);
    framework->touched = true;
}

void role_touch(struct state *state, struct role *role) {
    if (role->touched) return;
    if (state->epoch.active) epoch_save(state, RECORD_ROLE, role->number);
    touched_push(state, RECORD_ROLE, role);
    role->touched = true;
}

void task_touch(struct state *state, struct task *task) {
    if (task->touched) return;
    if (state->epoch.active) epoch_save(state, RECORD_TASK, task->number);
    touched_push(state, RECORD_TASK, task);
    state->touched[state->touched_count - 1].before.task =
        (struct task_before){task->state, task->has_healthy, task->healthy, task->kill_wanted};
    task->touched = true;
}

struct record_tally *record_tally_of(enum record_kind kind, void *record) {
#define OFFSET(number, name, fields, type, ...) [number] = offsetof(type, tally),
    static const size_t offsets[] = {TABLES(OFFSET)};
#undef OFFSET
    CHECK(offsets[kind] != 0);
    return (void *)((char *)record + offsets[kind]);
}

static void before_note(struct touched_record *touched) {
    if (touched->kind == RECORD_SLOT) {
        const struct slot *slot = touched->record;
        touched->before.slot = (struct slot_before){slot->service != 0, (uint8_t)slot->result};
    } else if (touched->kind == RECORD_SERVICE) {
        struct service *s = touched->record;
        s->before =
            (struct service_before){s->version, s->count, s->phase, s->stopped, s->removed, s->pending, s->wish};
    } else if (touched->kind == RECORD_REVISION) {
        struct revision *revision = touched->record;
        revision->status_before = revision->status;
    } else if (touched->kind == RECORD_VOLUME) {
        const struct volume *v = touched->record;
        touched->before.volume = (struct volume_before){*v->name != '\0', v->secondary_current, (uint8_t)v->phase,
                                                        (uint8_t)v->found, (uint8_t)v->stage};
    }
}

void *tally_touch(struct state *state, enum record_kind kind, uint64_t number) {
    void *record = slab_get(table_of(state, kind), number);
    struct record_tally *tally = record_tally_of(kind, record);
    if (tally->touched) return record;
    if (state->epoch.active) epoch_save(state, kind, number);
    touched_push(state, kind, record);
    before_note(&state->touched[state->touched_count - 1]);
    tally->touched = true;
    return record;
}

void *tally_forget(struct state *state, enum record_kind kind, uint64_t number) {
    void *record = slab_get(table_of(state, kind), number);
    const struct record_tally *tally = record_tally_of(kind, record);
    CHECK(!tally->touched);
    if (state->epoch.active) epoch_save(state, kind, number);
    state->hash = hash128_sub(state->hash, tally->hash);
    state->bytes -= tally->bytes;
    return record;
}

#define NUMBER_IS_FIRST(tag, name, fields, type, ...)                                                                  \
    _Static_assert(offsetof(type, number) == 0 && sizeof(((type *)0)->number) == sizeof(uint64_t),                     \
                   "the first field of " #name " must be X(1, number, U64)");
TABLES(NUMBER_IS_FIRST)

void *record_put(struct state *state, enum record_kind kind, uint64_t number) {
    struct slab_table *table = table_of(state, kind);
    uint64_t *record = slab_put(table, number);
    record_begin(state, kind, record);
    *record = number;
    /* A new record must not enter a snapshot that began earlier, even if it has an old number like a saved version. */
    if (state->epoch.active) (void)slab_mark(table, number, state->epoch.round);
    return tally_touch(state, kind, number);
}

void record_free(struct state *state, enum record_kind kind, void *record) {
    record_fields_done(kind, record);
    slab_drop(table_of(state, kind), *(const uint64_t *)record);
}

void record_drop(struct state *state, enum record_kind kind, uint64_t number) {
    record_free(state, kind, tally_forget(state, kind, number));
}
