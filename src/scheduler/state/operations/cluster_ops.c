/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/operations/cluster_ops.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/state_private.h"
#include "wire/utf8.h"

const struct cluster_op *state_op(const struct state *state, uint64_t number) {
    return number && number <= state->cluster_op_last ? slab_get(&state->cluster_ops, number) : NULL;
}

const struct cluster_op *state_op_after(const struct state *state, const struct cluster_op *op) {
    uint64_t number;
    return slab_next(&state->cluster_ops, op ? op->number + 1 : 0, &number);
}

const struct cluster_op *state_op_running(const struct state *state) {
    return state_op(state, state->cluster_op_running);
}

const struct cluster_op *state_op_unfinished(const struct state *state, enum op_kind kind) {
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));)
        if (op->kind == kind && !op_is_finished(op)) return op;
    return NULL;
}

const struct cluster_op *state_op_holding_master(const struct state *state, uint64_t id) {
    const struct cluster_op *op = state_op_running(state);
    for (size_t i = 0; op && i < op_master_count(op); i++)
        if (op_master(op, i) == id) return op;
    return NULL;
}

bool op_is_finished(const struct cluster_op *op) {
    return op->status >= OP_SUCCEEDED;
}

size_t op_agent_count(const struct cluster_op *op) {
    return op->agents.len / sizeof(uint32_t);
}

uint32_t op_agent(const struct cluster_op *op, size_t index) {
    return load_u32(op->agents.data + index * sizeof(uint32_t));
}

size_t op_master_count(const struct cluster_op *op) {
    return op->masters.len / sizeof(uint64_t);
}

uint64_t op_master(const struct cluster_op *op, size_t index) {
    return load_u64(op->masters.data + index * sizeof(uint64_t));
}

const char *op_kind_name(uint32_t kind) {
    static const char names[OP_KINDS][12] = {"",           "drill",       "roll",    "upgrade", "cert-rotate",
                                             "key-rotate", "host-remove", "schedule"};
    return names[kind];
}

const char *op_status_name(uint32_t status) {
    static const char names[][20] = {"",          "running",   "paused", "halted",  "needs-confirmation",
                                     "scheduled", "succeeded", "failed", "canceled"};
    return names[status];
}

void op_describe(const struct cluster_op *op, char *ret, size_t size) {
    static const char verbs[][20] = {
        "",          "is running", "is paused",   "has halted", "needs confirmation", "is scheduled",
        "succeeded", "failed",     "was canceled"};
    (void)snprintf(ret, size, "%" PRIu64 " (%s%s%.100s) %s%s%s", op->number, op_kind_name(op->kind),
                   *op->target ? ", " : "", op->target, verbs[op->status], *op->message ? ": " : "", op->message);
    (void)utf8_repair(ret);
}

/* A roll may be waiting for a dead host, and removing that host is the remedy. */
bool op_run_is_blocked(const struct state *state, enum op_kind kind, char *ret, size_t size) {
    const struct cluster_op *running = state_op_running(state);
    const struct drill *drill = state_drill_active(state);
    if (drill) {
        (void)snprintf(ret, size, "drill %" PRIu64 " is still active; see conclave drill show", drill->number);
        return true;
    }
    if (!running || (kind == OP_HOST_REMOVE && running->kind != kind && running->hold == HOLD_NONE)) return false;
    (void)snprintf(ret, size,
                   "operation %" PRIu64 " (%s) is running; wait for it, or run conclave operation pause %" PRIu64,
                   running->number, op_kind_name(running->kind), running->number);
    return true;
}

static size_t schedule_count(const struct state *state) {
    size_t count = 0;
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));)
        count += op->kind == OP_SCHEDULE && !op_is_finished(op);
    return count;
}

bool op_begin_is_blocked(const struct state *state, enum op_kind kind, char *ret, size_t size) {
    if (kind == OP_SCHEDULE) {
        (void)snprintf(ret, size, "the cluster has %d schedules already; cancel one with conclave operation cancel",
                       OP_SCHEDULES_MAX);
        return schedule_count(state) >= OP_SCHEDULES_MAX;
    }
    if (op_run_is_blocked(state, kind, ret, size)) return true;
    const struct cluster_op *same = state_op_unfinished(state, kind);
    if (same)
        (void)snprintf(ret, size,
                       "operation %" PRIu64
                       " (%s) has not finished; resume or cancel it first (see conclave operation show %" PRIu64 ")",
                       same->number, op_kind_name(kind), same->number);
    return same != NULL;
}

/* ---- changes ---- */

struct cluster_op *op_add(struct state *state, enum op_kind kind, const char *target, const char *user,
                          uint64_t wall_ms) {
    _Static_assert(OPS_MAX > OP_KINDS + OP_SCHEDULES_MAX, "a full table has a finished operation");
    for (const struct cluster_op *old = NULL; slab_count(&state->cluster_ops) >= OPS_MAX;) {
        old = state_op_after(state, old);
        CHECK(old);
        if (op_is_finished(old)) record_drop(state, RECORD_CLUSTER_OP, old->number);
    }
    const struct principal *author = state_principal(state, user);
    struct cluster_op *op = record_put(state, RECORD_CLUSTER_OP, ++state->cluster_op_last);
    op->kind = kind;
    op->author = author ? author->number : 0;
    op->created_wall_ms = wall_ms;
    text_set(&op->target, target);
    text_set(&op->user, user);
    op_status_set(state, op, kind == OP_SCHEDULE ? OP_SCHEDULED : OP_RUNNING, "", wall_ms);
    return op;
}

static uint64_t running_find(const struct state *state) {
    uint64_t found = 0;
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));)
        if (op->status == OP_RUNNING && (!found || op->kind == OP_HOST_REMOVE)) found = op->number;
    return found;
}

void op_status_set(struct state *state, struct cluster_op *op, enum op_status status, const char *message,
                   uint64_t wall_ms) {
    CHECK(status == OP_RUNNING || op->hold == HOLD_NONE);
    op->status = status;
    op->changed_wall_ms = wall_ms;
    op->changed_ms = state_cluster_ms(state);
    if (status != OP_RUNNING) op->pausing = op->canceling = false;
    text_set(&op->message, message);
    state->cluster_op_running = running_find(state);
}

static void hold_forget(struct state *state, struct cluster_op *op) {
    for (size_t i = 0; i < op_agent_count(op); i++) {
        struct agent *agent = agent_get(state, op_agent(op, i));
        if (!agent) continue;
        agent_touch(state, agent);
        if (agent->drained_by_op) agent_drain_clear(agent);
        agent->held = false;
    }
    op->hold = HOLD_NONE;
    op->held_wall_ms = 0;
    bytes_set(&op->agents, NULL, 0);
    bytes_set(&op->masters, NULL, 0);
}

void cluster_ops_begin_incarnation(struct state *state) {
    for (const struct cluster_op *found = NULL; (found = state_op_after(state, found));) {
        if (op_is_finished(found)) continue;
        struct cluster_op *op = tally_touch(state, RECORD_CLUSTER_OP, found->number);
        const bool is_rotation = op->kind == OP_CERT_ROTATE || op->kind == OP_KEY_ROTATE;
        hold_forget(state, op);
        if (op->status == OP_NEEDS_CONFIRMATION && is_rotation) continue;
        op_status_set(state, op, is_rotation || op->kind == OP_SCHEDULE ? OP_PAUSED : OP_CANCELED,
                      "the cluster was restored", op->changed_wall_ms);
    }
}

const char *cluster_ops_fault(const struct state *state) {
    size_t unfinished[OP_KINDS] = {0};
    if (slab_count(&state->cluster_ops) > OPS_MAX) return "there are too many operations";
    for (const struct cluster_op *op = NULL; (op = state_op_after(state, op));) {
        if (op->kind < OP_DRILL || op->kind >= OP_KINDS || op->status < OP_RUNNING || op->status > OP_CANCELED ||
            op->hold > HOLD_STOPPED)
            return "an operation is malformed";
        if ((op->hold != HOLD_NONE) != (op->agents.len || op->masters.len)) return "an operation's hold has no hosts";
        if (op->hold != HOLD_NONE && op->number != state->cluster_op_running)
            return "an operation holds hosts, but does not run";
        unfinished[op->kind] += !op_is_finished(op);
        if (unfinished[op->kind] > (op->kind == OP_SCHEDULE ? OP_SCHEDULES_MAX : 1))
            return "too many operations are unfinished";
    }
    return state->cluster_op_running == running_find(state) ? NULL : "the wrong operation is running";
}
