/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/operations/apply_cluster_op.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/operations/host_holds.h"
#include "wire/utf8.h"

#define CONTROL(action) CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__##action

static struct cluster_op *op_touch(struct apply *a, const struct cluster_op *op) {
    return tally_touch(a->state, RECORD_CLUSTER_OP, op->number);
}

/* ---- drills ---- */

void apply_op_of_drill_begin(struct apply *a, const struct drill *drill) {
    char target[OP_TEXT_MAX + 1];
    if (state_config(a->state)->level < OP_LEVEL) return;
    (void)snprintf(target, sizeof target, "%s %.900s", drill_kind_name(drill->kind), drill->target);
    op_add(a->state, OP_DRILL, utf8_repair(target), drill->user, a->wall_ms)->origin = drill->number;
    apply_op_of_drill_follow(a, drill);
}

void apply_op_of_drill_follow(struct apply *a, const struct drill *drill) {
    static const enum op_status by_result[] = {OP_RUNNING, OP_SUCCEEDED, OP_FAILED, OP_CANCELED};
    const struct cluster_op *op = state_op_running(a->state);
    const char *message = drill->phase == DRILL_FINISHED ? drill->summary : drill_phase_name(drill->phase);
    if (op && op->kind == OP_DRILL)
        op_status_set(a->state, op_touch(a, op), by_result[drill->result], message, a->wall_ms);
}

static enum outcome_code drill_control(struct apply *a, const Conclave__Log__ClusterOpControl *c) {
    const struct drill *drill = state_drill_active(a->state);
    if (c->action == CONTROL(RESUME)) return OUTCOME_NO_CHANGE;
    if (c->action == CONTROL(PAUSE) || !drill || drill->phase != DRILL_PREPARING)
        return apply_refuse(
            a, "A drill cannot be paused, or canceled once its fault is scheduled. The fault ends by itself");
    Conclave__Log__DrillStep step = CONCLAVE__LOG__DRILL_STEP__INIT;
    step.drill = drill->number;
    step.phase = DRILL_FINISHED;
    step.result = DRILL_ABORTED;
    step.summary = c->message;
    return apply_drill_step(a, &step);
}

/* ---- the other kinds ---- */

static bool author_is_admin(const struct state *state, const struct cluster_op *op) {
    const struct principal *author = state_principal(state, op->user);
    struct caller caller;
    if (!op->author) return true;
    if (!author || author->number != op->author) return false;
    caller_init(&caller, author->name, author->rights);
    return caller_may(&caller, RIGHT_ADMIN);
}

void apply_schedules_review(struct apply *a) {
    char message[OP_TEXT_MAX + 1];
    for (const struct cluster_op *op = NULL; (op = state_op_after(a->state, op));) {
        if (op->kind != OP_SCHEDULE || op_is_finished(op) || author_is_admin(a->state, op)) continue;
        (void)snprintf(message, sizeof message, "its author, %.64s, no longer has the admin permission", op->user);
        op_status_set(a->state, op_touch(a, op), OP_CANCELED, message, a->wall_ms);
    }
}

enum outcome_code apply_cluster_op_begin(struct apply *a, const Conclave__Log__ClusterOpBegin *c) {
    const struct cluster_op *schedule = c->has_schedule ? state_op(a->state, c->schedule) : NULL;
    char why[OP_TEXT_MAX];
    if (c->kind <= OP_DRILL || c->kind >= OP_KINDS || strlen(c->target) > OP_TEXT_MAX ||
        strlen(c->user) > OP_TEXT_MAX || c->plan.len > OP_BYTES_MAX || (c->has_schedule && c->kind != OP_ROLL))
        return apply_refuse(a, "The operation is malformed or too large");
    if (c->has_schedule && (!schedule || schedule->status != OP_SCHEDULED || c->due_wall_ms == schedule->due_wall_ms))
        return OUTCOME_NO_CHANGE;
    if (op_begin_is_blocked(a->state, c->kind, why, sizeof why))
        return apply_refuse(a, "Cannot start the operation: %s", why);

    if (schedule) op_touch(a, schedule)->due_wall_ms = c->due_wall_ms;
    struct cluster_op *op = op_add(a->state, c->kind, c->target, c->user, a->wall_ms);
    op->origin = c->has_schedule ? c->schedule : 0;
    op->due_wall_ms = c->kind == OP_SCHEDULE ? a->wall_ms : 0;
    bytes_set(&op->plan, c->plan.data, c->plan.len);
    return OUTCOME_OK;
}

static bool step_is_valid(const Conclave__Log__ClusterOpStep *c) {
    const bool has_hosts = c->n_agents || c->n_masters;
    if (c->status < OP_RUNNING || c->status > OP_CANCELED || c->status == OP_PAUSED || c->status == OP_SCHEDULED)
        return false;
    if (c->hold > HOLD_STOPPED || has_hosts != (c->hold != HOLD_NONE) || (has_hosts && c->status != OP_RUNNING))
        return false;
    if (c->n_agents > OP_AGENTS_MAX || c->n_masters > OP_MASTERS_MAX) return false;
    for (size_t i = 1; i < c->n_agents; i++)
        if (c->agents[i] <= c->agents[i - 1]) return false;
    return c->progress.len <= OP_BYTES_MAX && strlen(c->message) <= OP_TEXT_MAX;
}

enum outcome_code apply_cluster_op_step(struct apply *a, const Conclave__Log__ClusterOpStep *c) {
    const struct cluster_op *running = state_op_running(a->state);
    if (!running || running->number != c->operation || running->step != c->step || running->kind == OP_DRILL)
        return OUTCOME_NO_CHANGE;
    if (!step_is_valid(c)) return apply_refuse(a, "The step is malformed or too large");
    const enum outcome_code code = holds_check(a, running, c);
    if (code != OUTCOME_OK) return code;

    struct cluster_op *op = op_touch(a, running);
    const bool pauses = op->pausing && c->status == OP_RUNNING && c->hold == HOLD_NONE;
    holds_change(a, op, c);
    op->step++;
    op->needs_cleanup = c->needs_cleanup;
    bytes_set(&op->progress, c->progress.data, c->progress.len);
    op_status_set(a->state, op, pauses ? OP_PAUSED : c->status, c->message, a->wall_ms);
    return OUTCOME_OK;
}

static enum outcome_code op_pause(struct apply *a, const struct cluster_op *found, const char *message) {
    if ((found->status != OP_RUNNING && found->status != OP_SCHEDULED) || found->pausing) return OUTCOME_NO_CHANGE;
    if (found->canceling) return apply_refuse(a, "Operation %" PRIu64 " is being canceled", found->number);
    struct cluster_op *op = op_touch(a, found);
    if (op->hold == HOLD_NONE)
        op_status_set(a->state, op, OP_PAUSED, message, a->wall_ms);
    else
        op->pausing = true;
    return OUTCOME_OK;
}

static enum outcome_code op_run_again(struct apply *a, const struct cluster_op *op, const char *message) {
    char why[OP_TEXT_MAX];
    if (op_run_is_blocked(a->state, op->kind, why, sizeof why))
        return apply_refuse(a, "Operation %" PRIu64 " cannot run now: %s", op->number, why);
    op_status_set(a->state, op_touch(a, op), OP_RUNNING, message, a->wall_ms);
    return OUTCOME_OK;
}

static enum outcome_code op_resume(struct apply *a, const struct cluster_op *op,
                                   const Conclave__Log__ClusterOpControl *c) {
    if (op->canceling) return apply_refuse(a, "Operation %" PRIu64 " is being canceled", op->number);
    if (op->pausing) {
        op_touch(a, op)->pausing = false;
        return OUTCOME_OK;
    }
    if (op->status == OP_RUNNING || op->status == OP_SCHEDULED) return OUTCOME_NO_CHANGE;
    if (op->status == OP_NEEDS_CONFIRMATION && !c->confirm)
        return apply_refuse(
            a,
            "Operation %" PRIu64
            " needs a confirmation: read its question with conclave operation show, and resume it with --confirm",
            op->number);
    if (op->kind != OP_SCHEDULE) return op_run_again(a, op, c->message);
    struct cluster_op *schedule = op_touch(a, op);
    schedule->due_wall_ms = a->wall_ms; /* It does not catch up on the time of its pause. */
    op_status_set(a->state, schedule, OP_SCHEDULED, c->message, a->wall_ms);
    return OUTCOME_OK;
}

static enum outcome_code op_cancel(struct apply *a, const struct cluster_op *found, const char *message) {
    if (found->canceling) return OUTCOME_NO_CHANGE;
    if (!found->needs_cleanup && found->hold == HOLD_NONE) {
        op_status_set(a->state, op_touch(a, found), OP_CANCELED, message, a->wall_ms);
        return OUTCOME_OK;
    }
    const enum outcome_code code = found->status == OP_RUNNING ? OUTCOME_OK : op_run_again(a, found, message);
    if (code != OUTCOME_OK) return code;
    struct cluster_op *op = op_touch(a, found);
    op->canceling = true;
    op->pausing = false;
    return OUTCOME_OK;
}

enum outcome_code apply_cluster_op_control(struct apply *a, const Conclave__Log__ClusterOpControl *c) {
    const struct cluster_op *op = state_op(a->state, c->operation);
    if (!op) return OUTCOME_NOT_FOUND;
    if (strlen(c->message) > OP_TEXT_MAX) return apply_refuse(a, "The message is too long");
    if (op->status == OP_CANCELED && c->action == CONTROL(CANCEL)) return OUTCOME_NO_CHANGE;
    if (op_is_finished(op)) return apply_refuse(a, "Operation %" PRIu64 " has already finished", op->number);
    if (op->kind == OP_DRILL) return drill_control(a, c);
    if (c->action == CONTROL(PAUSE)) return op_pause(a, op, c->message);
    return c->action == CONTROL(RESUME) ? op_resume(a, op, c) : op_cancel(a, op, c->message);
}
