/* SPDX-License-Identifier: Apache-2.0
 * The leader's policy for a stack rollback that needs data from an unavailable machine. It decides before anything
 * changes, and unlike apply it knows which agents are connected.
 *
 *   drained or removed machine   The rollback proceeds without the trashed data. It deletes nothing.
 *   unreachable machine          The plan gets an obstacle, unless the caller has asked to skip such data. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_SKIPPED_DATA_H
#define CONCLAVE_SCHEDULER_API_SERVICES_SKIPPED_DATA_H

#include "scheduler/api/call.h"
#include "scheduler/state/services/stack_plan.h"

/* Plans the rollback. If the plan has no obstacle, it also sets the command's fields so that apply skips the same
 * data. They use the call's arena. */
struct restore_plan *plan_with_skipped_data(const struct call *call, const struct revision *target,
                                            bool skip_unreachable, Conclave__Log__StackRollback *command);

#endif
