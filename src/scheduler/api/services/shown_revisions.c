/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/shown_revisions.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "scheduler/api/relay.h"
#include "scheduler/state/requests/retired_names.h"

#define SHOWN_MAX 4096

struct shown_revisions {
    uint64_t keys[SHOWN_MAX]; /* indexed by the key itself, so a new key replaces one that collides with it */
};

struct shown_revisions *shown_revisions_new(void) {
    return calloc(1, sizeof(struct shown_revisions));
}

void shown_revisions_free(struct shown_revisions *shown) {
    free(shown);
}

static bool number_was_used(const struct call *call, const struct stack_record *stack) {
    const struct object_name name = {RECORD_RETIRED_STACK, stack->role, stack->name};
    return stack_latest(stack)->ordinal <= retired_revision(call->lead->state, name);
}

static uint64_t key_of(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    const uint64_t parts[] = {stack_latest(stack)->number, view, hash64_of(call->principal, strlen(call->principal))};
    return hash64_of(parts, sizeof parts);
}

/* The CLI's `up` reads the history while it waits, so such a read is no evidence that the user has seen the number. */
void latest_revision_show(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    if (view == SHOWN_IN_HISTORY && call_is_from_cli(call)) return;
    uint64_t key = key_of(call, stack, view);
    if (number_was_used(call, stack)) call->modules->shown_revisions->keys[key % SHOWN_MAX] = key;
}

static bool was_shown(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    uint64_t key = key_of(call, stack, view);
    return call->modules->shown_revisions->keys[key % SHOWN_MAX] == key;
}

/* The CLI always asks for a plan before a rollback. Another client whose request was forwarded has read the history
 * from a master that the leader cannot ask. */
bool latest_revision_is_ambiguous(const struct call *call, const struct stack_record *stack) {
    if (!number_was_used(call, stack) || was_shown(call, stack, SHOWN_IN_PLAN)) return false;
    if (call_is_from_cli(call)) return true;
    return !relay_brought(call->request) && !was_shown(call, stack, SHOWN_IN_HISTORY);
}
