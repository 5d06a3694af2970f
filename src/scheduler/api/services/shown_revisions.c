/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/shown_revisions.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "scheduler/state/requests/retired_names.h"
#include "scheduler/state/services/stack_change.h"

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

/* Lower levels never repeat a number, and their older masters would not relay a read of the history. */
static bool number_was_used(const struct call *call, const struct stack_record *stack) {
    if (state_config(call->lead->state)->level < RENUMBERING_LEVEL) return false;
    const struct object_name name = {RECORD_RETIRED_STACK, stack->role, stack->name};
    return stack_latest(stack)->ordinal <= retired_revision(call->lead->state, name);
}

static uint64_t key_of(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    const uint64_t parts[] = {stack_latest(stack)->number, view, hash64_of(call->principal, strlen(call->principal))};
    return hash64_of(parts, sizeof parts);
}

/* The CLI's `up` reads the history while it waits, so such a read is no evidence that the user has seen the number. */
bool latest_revision_is_tracked(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    return number_was_used(call, stack) && (view != SHOWN_IN_HISTORY || !call_is_from_cli(call));
}

void latest_revision_show(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    uint64_t key = key_of(call, stack, view);
    if (latest_revision_is_tracked(call, stack, view)) call->modules->shown_revisions->keys[key % SHOWN_MAX] = key;
}

static bool was_shown(const struct call *call, const struct stack_record *stack, enum revision_view view) {
    uint64_t key = key_of(call, stack, view);
    return call->modules->shown_revisions->keys[key % SHOWN_MAX] == key;
}

/* The CLI always asks for a plan before a rollback. */
bool latest_revision_is_ambiguous(const struct call *call, const struct stack_record *stack) {
    if (!number_was_used(call, stack) || was_shown(call, stack, SHOWN_IN_PLAN)) return false;
    return call_is_from_cli(call) || !was_shown(call, stack, SHOWN_IN_HISTORY);
}
