/* SPDX-License-Identifier: Apache-2.0
 * Keeps changes of the membership from interfering with a drill, a roll or an upgrade. */
#ifndef CONCLAVE_SCHEDULER_NODE_PLANNED_WORK_H
#define CONCLAVE_SCHEDULER_NODE_PLANNED_WORK_H

#include "scheduler/node/leader.h"

/* Returns ERR_NO_QUORUM if the change must wait. */
int planned_work_check(const struct leader *lead, const struct replica_change *change, struct err *err);

#endif
