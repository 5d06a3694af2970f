/* SPDX-License-Identifier: Apache-2.0
 * What the last status of a batch's task says of its end. All of it is read from the task's directory, so it is the
 * same if the agent was down when the task ended. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_TASK_END_H
#define CONCLAVE_AGENT_LIFECYCLE_TASK_END_H

#include "agent/store/task_table.h"
#include "base/buf.h"

/* Appends a packed conclave.batches.TaskEnd. Its output is the end of stdout and then that of stderr. Each has half of
 * the space, and what the other leaves. Returns what buf_append does. */
int task_end_print(int work_fd, const struct instance *task, bool succeeded, struct buf *ret);

#endif
