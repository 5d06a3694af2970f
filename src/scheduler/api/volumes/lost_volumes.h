/* SPDX-License-Identifier: Apache-2.0
 * After a rollback of the masters, keeps a deployment from starting on an empty volume while the real data is in
 * unknown replicas. Without a rollback, such a replica remains from a removed volume, whose name is free. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_LOST_VOLUMES_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_LOST_VOLUMES_H

#include "scheduler/agents/agents.h"

/* Returns ERR_EXISTS if a put would create a volume with the name of an unknown replica. */
int lost_volumes_check(struct agents *agents, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err);

#endif
