/* SPDX-License-Identifier: Apache-2.0
 * Runs the driver of the operation that the state names as running (run.h), and reports on all operations. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_OPERATIONS_H
#define CONCLAVE_SCHEDULER_OPERATIONS_OPERATIONS_H

#include "scheduler/operations/run.h"

struct operations *operations_new(struct master_parts *parts); /* never NULL */
void operations_free(struct operations *o);
/* Call it while this master is the current leader. */
void operations_tick(struct operations *o, uint64_t now_ms);
void operations_term_ended(struct operations *o);
void operations_alarms(const struct operations *o, struct alarms *ret); /* OPERATION_HALTED, OPERATION_WAITING */
/* Returns the run of that kind of operation, or NULL. It lets a driver receive messages between ticks. */
struct op_run *operations_run(struct operations *o, enum op_kind kind);
/* Returns what the operation is waiting for, or NULL. Only the leader knows it. */
const char *operations_waiting_for(const struct operations *o, const struct cluster_op *op);

/* Returns NULL for a kind that has none. */
const struct op_driver *op_driver_of(enum op_kind kind);

#endif
