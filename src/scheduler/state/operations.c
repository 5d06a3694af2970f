/* SPDX-License-Identifier: Apache-2.0
 * The records of operations that wait for their framework's acknowledgement. */
#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

const struct operation_record *state_operation(const struct state *state, uint64_t number) {
    return slab_get(&state->operations, number);
}

const struct operation_record *state_operation_next(const struct state *state, uint64_t number) {
    return slab_next(&state->operations, number + 1, &number);
}

uint64_t state_operation_count(const struct state *state) {
    return slab_count(&state->operations);
}

struct key {
    uint32_t framework;
    const char *id;
};

static bool has_key(const void *ctx, const void *wanted, uint64_t number) {
    const struct operation_record *operation = state_operation(ctx, number);
    const struct key *key = wanted;
    return operation->framework == key->framework && strcmp(operation->id, key->id) == 0;
}

const struct operation_record *state_operation_by_id(const struct state *state, uint32_t framework, const char *id) {
    const struct key key = {framework, id};
    return state_operation(state, map_get(&state->operation_ids, task_key_hash(framework, id), has_key, state, &key));
}

const struct operation_record *framework_operation_after(const struct framework *framework,
                                                         const struct operation_record *operation) {
    const struct queue *next = operation ? operation->in_framework.next : framework->operations.next;
    return next == &framework->operations ? NULL : QUEUE_ENTRY(next, struct operation_record, in_framework);
}

/* ---- changes ---- */

void operation_join(struct state *state, struct operation_record *operation) {
    struct framework *framework = framework_get(state, operation->framework);
    queue_push(&framework->operations, &operation->in_framework);
    framework->operation_count++;
    map_put(&state->operation_ids, task_key_hash(operation->framework, operation->id), operation->number);
}

void operation_drop(struct state *state, const struct operation_record *found) {
    uint64_t number = found->number;
    struct operation_record *operation = tally_forget(state, RECORD_OPERATION, number);
    CHECK(map_drop(&state->operation_ids, task_key_hash(operation->framework, operation->id), number));
    queue_remove(&operation->in_framework);
    framework_get(state, operation->framework)->operation_count--;
    record_free(state, RECORD_OPERATION, operation);
}

/* ---- invariants ---- */

static const char *operation_fault(const struct state *state, const struct operation_record *o) {
    const struct framework *framework = framework_get(state, o->framework);
    if (!state_reserves(state)) return "an operation below feature level 2";
    if (!framework || framework->status >= FRAMEWORK_REMOVED) return "the framework of an operation";
    if (!id_valid(o->id) || !id_valid(o->agent_id) || !role_valid(o->role)) return "a text of an operation";
    return conversion_fault(o->type, &o->from, &o->to, o->role) ? "the resources of an operation" : NULL;
}

const char *operations_link(struct state *state) {
    struct operation_record *o;
    for (uint64_t number = 0; (o = slab_next(&state->operations, number, &number)); number++) {
        const char *fault = operation_fault(state, o);
        if (fault) return fault;
        if (state_operation_by_id(state, o->framework, o->id)) return "two operations of one id";
        operation_join(state, o);
    }
    return NULL;
}

const char *operations_fault(const struct state *state) {
    uint64_t listed = 0;
    for (const struct operation_record *o = NULL; (o = state_operation_next(state, o ? o->number : 0));) {
        const char *fault = operation_fault(state, o);
        if (fault) return fault;
        if (state_operation_by_id(state, o->framework, o->id) != o) return "two operations of one id";
    }
    for (const struct framework *f = NULL; (f = state_framework_next(state, f ? f->number : 0));) {
        uint32_t count = 0;
        for (const struct operation_record *o = NULL; (o = framework_operation_after(f, o));)
            count++;
        if (count != f->operation_count) return "a framework miscounts its operations";
        listed += count;
    }
    bool counted = listed == slab_count(&state->operations) && listed == map_count(&state->operation_ids);
    return counted ? NULL : "the indexes of operations name records that are not there";
}
