/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/api/batches has the routes below /conclave/v1/batches. This header turns their changes into
 * commands of the log. Only the leader gets here, and the answer follows the commit. */
#ifndef CONCLAVE_SCHEDULER_API_BATCHES_WRITES_H
#define CONCLAVE_SCHEDULER_API_BATCHES_WRITES_H

#include "scheduler/api/call.h"
#include "scheduler/state/batches/batches.h"

/* The caller may see the batch. `what` is as in a BatchChange. */
void batch_lines_serve(const struct call *call, const struct batch *batch);
void batch_update_serve(const struct call *call, const struct batch *batch);
void batch_change_serve(const struct call *call, const struct batch *batch, const char *what);

#endif
