/* SPDX-License-Identifier: Apache-2.0 */
#include "log_follower.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "conclave/admin.pb-c.h"
#include "consensus/log/entry.h"
#include "exchange.h"
#include "scheduler/state/command.h"
#include "scheduler/state/state.h"
#include "wire/json.h"

#define ENTRY_OF_COMMANDS 1

struct follower {
    struct exchange x;
    struct state *state;
    struct command_batch *batch;
    struct outcome outcome;
    struct effects effects;
    uint64_t next, changes;
};

static void entry_apply(struct follower *f, const Conclave__Admin__LogEntry *entry) {
    struct entry_iter commands;
    const uint8_t *data;
    size_t len, records;
    CHECK(entry_iter_init(&commands, entry->data.data, entry->data.len) == 0);
    for (uint32_t n = 0; entry_iter_next(&commands, &data, &len); n++) {
        CHECK(state_admit(f->state, f->batch, data, len, NULL) == 0);
        const struct command *command = command_batch_next(f->batch);
        CHECK(state_apply(f->state, entry->index, n, command, &f->outcome, &f->effects, NULL) == 0);
        state_changed(f->state, &records);
        /* Only a call's command has a principal, and a call has at most one command. */
        f->changes += command->message->principal && f->outcome.code == OUTCOME_OK && records > 0;
        command_batch_clear(f->batch);
    }
}

/* False: that was the last page. */
static bool page_apply(struct follower *f) {
    char path[80];
    struct arena arena;
    struct err err;
    ProtobufCMessage *message = NULL;
    snprintf(path, sizeof path, "/conclave/v1/log?from=%" PRIu64 "&count=200", f->next);
    exchange_send(&f->x, path, "", NULL);
    arena_init(&arena, 64u << 20);
    if (exchange_wait(&f->x) != 200 ||
        json_parse(&conclave__admin__log__descriptor, f->x.body.data, f->x.body.len, &arena, &message, NULL))
        exchange_fail(&f->x, "the log cannot be read");
    const Conclave__Admin__Log *log = (const Conclave__Admin__Log *)message;
    for (size_t i = 0; i < log->n_entries; i++, f->next++) {
        CHECK(log->entries[i]->index == f->next);
        if (log->entries[i]->type == ENTRY_OF_COMMANDS) entry_apply(f, log->entries[i]);
    }
    if (state_check(f->state, &err)) exchange_fail(&f->x, err.text);
    bool more = log->n_entries && f->next <= log->commit;
    arena_done(&arena);
    return more;
}

uint64_t log_count_changes(const char *master) {
    struct follower f = {.state = state_new(), .batch = command_batch_new(), .next = 1};
    exchange_init(&f.x, master);
    while (page_apply(&f)) {
    }
    exchange_done(&f.x);
    effects_done(&f.effects);
    command_batch_free(f.batch);
    state_free(f.state);
    return f.changes;
}
