/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs for mode q, one for each safeguard of operations in apply. */
#include "../../../mutants/mutant.h"
#include "scheduler/apply/operations/host_holds.h"

__typeof__(holds_check) __real_holds_check, __wrap_holds_check;
__typeof__(op_begin_is_blocked) __real_op_begin_is_blocked, __wrap_op_begin_is_blocked;
__typeof__(apply_cluster_op_step) __real_apply_cluster_op_step, __wrap_apply_cluster_op_step;
__typeof__(apply_cluster_op_control) __real_apply_cluster_op_control, __wrap_apply_cluster_op_control;
__typeof__(apply_drain_end) __real_apply_drain_end, __wrap_apply_drain_end;

enum outcome_code __wrap_holds_check(struct apply *a, const struct cluster_op *op,
                                     const Conclave__Log__ClusterOpStep *step) {
    if (MUTANT(LATE_HOLD_APPLIED) && step->hold != HOLD_STOPPED) return OUTCOME_OK;
    if (MUTANT(LAST_REPLICA_APPLIED) && !op->pausing) return OUTCOME_OK;
    return __real_holds_check(a, op, step);
}

bool __wrap_op_begin_is_blocked(const struct state *state, enum op_kind kind, char *ret, size_t size) {
    return !MUTANT(SECOND_OP_BEGINS) && __real_op_begin_is_blocked(state, kind, ret, size);
}

enum outcome_code __wrap_apply_cluster_op_step(struct apply *a, const Conclave__Log__ClusterOpStep *c) {
    Conclave__Log__ClusterOpStep step = *c;
    if (MUTANT(STALE_STEP_APPLIED) && state_op_running(a->state)) step.step = state_op_running(a->state)->step;
    return __real_apply_cluster_op_step(a, &step);
}

enum outcome_code __wrap_apply_cluster_op_control(struct apply *a, const Conclave__Log__ClusterOpControl *c) {
    const struct cluster_op *op = state_op_running(a->state);
    const bool is_ignored = (MUTANT(PAUSE_IGNORED) && c->action == CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__PAUSE) ||
                            (MUTANT(CANCEL_IGNORED) && c->action == CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__CANCEL);
    return is_ignored && op != NULL && op->hold != HOLD_NONE ? OUTCOME_OK : __real_apply_cluster_op_control(a, c);
}

void __wrap_apply_drain_end(struct apply *a, struct agent *agent) {
    if (MUTANT(DRAIN_LEFT) && agent->drained_by_op)
        agent->drained_by_op = false;
    else
        __real_apply_drain_end(a, agent);
}
