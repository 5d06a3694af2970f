/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/planned_work.h"

#include <inttypes.h>

#include "scheduler/node/drill_quorum.h"
#include "scheduler/state/operations/cluster_ops.h"

/* A roll has counted on the present voters when it took a master's host. */
static bool disturbs_roll(const struct cluster_op *op, const struct replica_change *change) {
    if (!op || (op->kind != OP_ROLL && op->kind != OP_UPGRADE) || op_master_count(op) == 0 || change->force)
        return false;
    return change->type == REPLICA_TRANSFER ? change->id == op_master(op, 0) : change->type != REPLICA_ADD;
}

int planned_work_check(const struct leader *lead, const struct replica_change *change, struct err *err) {
    const struct cluster_op *op = state_op_running(lead->state);
    if (!disturbs_roll(op, change)) return drill_member_change_check(lead, change, err);
    return err_set(err, ERR_NO_QUORUM,
                   "operation %" PRIu64 " is working on the host of master %" PRIu64
                   ": wait for it, pause it with conclave operation pause, or use --force",
                   op->number, op_master(op, 0));
}
