/* SPDX-License-Identifier: Apache-2.0
 * Compares the replicated volumes that a deployment asks for with the disk space that agents report.
 *
 * A service is stopped before its volume is converted, so a lack of space must be found in the plan. Only a primary
 * that cannot be created is an error. A volume that is deployed already, growth, and a secondary can all wait. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_REPLICA_SPACE_H
#define CONCLAVE_SCHEDULER_API_SERVICES_REPLICA_SPACE_H

#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/planner/replica_plan.h"

/* Returns ERR_EXISTS with the remedy. `notes`, which may be NULL, says what will grow and what must wait. */
int replica_space_check(struct replica_scene scene, Conclave__Log__ServicePut *const *puts, size_t count,
                        struct volume_notes *notes, struct err *err);

#endif
