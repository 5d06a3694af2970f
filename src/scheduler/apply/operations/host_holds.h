/* SPDX-License-Identifier: Apache-2.0
 * Takes hosts out of service for an operation, and returns them. A drain that an operator has ordered stays. */
#ifndef CONCLAVE_SCHEDULER_APPLY_OPERATIONS_HOST_HOLDS_H
#define CONCLAVE_SCHEDULER_APPLY_OPERATIONS_HOST_HOLDS_H

#include "scheduler/apply/apply.h"

/* Rejects a step that takes further hosts after a pause or a cancellation, or that stops a volume's only current
 * replica. */
enum outcome_code holds_check(struct apply *a, const struct cluster_op *op, const Conclave__Log__ClusterOpStep *step);
/* `op` must be touched. */
void holds_change(struct apply *a, struct cluster_op *op, const Conclave__Log__ClusterOpStep *step);

#endif
