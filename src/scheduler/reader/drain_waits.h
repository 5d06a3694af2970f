/* SPDX-License-Identifier: Apache-2.0
 * Says in words why a task is still on a drained machine. None of it is stored. The sentences have no times, so one
 * changes only when there is news. */
#ifndef CONCLAVE_SCHEDULER_READER_DRAIN_WAITS_H
#define CONCLAVE_SCHEDULER_READER_DRAIN_WAITS_H

#include "scheduler/reader/view.h"

#define DRAIN_WAIT_BYTES 1024

/* Returns the next task that the agent's drain waits for, and that the caller may see. NULL begins, and is the end. */
const struct task *drain_wait_after(const struct view *view, const struct agent *agent, const struct task *task);
/* Appends a sentence without its full stop, which begins with the task's id. With `search` it may judge every machine,
 * to say why none takes a successor. */
void drain_wait_say(const struct view *view, const struct task *task, bool search, struct buf *ret);

#endif
