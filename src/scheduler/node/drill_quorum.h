/* SPDX-License-Identifier: Apache-2.0
 * Keeps a quorum outside the target of a drill. */
#ifndef CONCLAVE_SCHEDULER_NODE_DRILL_QUORUM_H
#define CONCLAVE_SCHEDULER_NODE_DRILL_QUORUM_H

#include "scheduler/node/drill_target.h"
#include "scheduler/node/leader.h"

/* Whether a majority of the voters works outside the target, after the change unless that is NULL. */
bool drill_keeps_quorum(const struct leader *lead, const DrillPlan *plan, const struct replica_change *change);
/* Rejects a change of the voters with which a pending or active fault would cost the quorum. The replica's own check
 * cannot see that, because the target looks healthy until shortly after the fault has started. */
int drill_member_change_check(const struct leader *lead, const struct replica_change *change, struct err *err);

#endif
