/* SPDX-License-Identifier: Apache-2.0
 * Makes the TaskInfo of a batch's task when it is sent. Neither the log nor the state has it. Pure.
 *
 * The tasks of a batch differ in two ids and three variables. So all the rest is packed once, and kept as a template
 * until a task of another batch, or with other resources, is sent. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_BATCH_TASK_H
#define CONCLAVE_SCHEDULER_AGENTS_BATCH_TASK_H

#include "scheduler/state/batches/batches.h"

struct batch_template; /* opaque */

struct batch_template *batch_template_new(void); /* never NULL */
void batch_template_free(struct batch_template *cached);

/* Returns it packed, and borrowed from the template until the next call. The task must be `in_batch`. */
struct bytes batch_task_info(struct batch_template *cached, const struct state *state, const struct task *task);

#endif
