/* SPDX-License-Identifier: Apache-2.0
 * The directory apply/operations has the commands of operations (state/operations/cluster_ops.h). Drills have their own
 * commands, which keep the drill's operation current through these functions. */
#ifndef CONCLAVE_SCHEDULER_APPLY_OPERATIONS_APPLY_CLUSTER_OP_H
#define CONCLAVE_SCHEDULER_APPLY_OPERATIONS_APPLY_CLUSTER_OP_H

#include "scheduler/apply/apply.h"

void apply_op_of_drill_begin(struct apply *a, const struct drill *drill);
void apply_op_of_drill_follow(struct apply *a, const struct drill *drill);
/* Ends each schedule whose author is no longer an administrator. Call it after a change of permissions. */
void apply_schedules_review(struct apply *a);

#endif
