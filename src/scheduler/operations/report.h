/* SPDX-License-Identifier: Apache-2.0
 * Describes operations for the API. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REPORT_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REPORT_H

#include "scheduler/operations/run.h"

/* Returns a row of the list. */
OpReport *op_report_brief(const struct master_parts *parts, const struct cluster_op *op, struct arena *arena);
OpReport *op_report(const struct master_parts *parts, const struct cluster_op *op, bool is_admin, struct arena *arena);
/* Describes an operation that has not started, for an administrator. */
OpReport *op_report_plan(const struct master_parts *parts, enum op_kind kind, const char *target,
                         const ProtobufCMessage *plan, struct arena *arena);

#endif
