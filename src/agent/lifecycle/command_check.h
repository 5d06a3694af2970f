/* SPDX-License-Identifier: Apache-2.0
 * Has a task's shim run the task's health check, and waits for the answer (shim/check.h). It needs no connection from
 * before, so it works with shims that an earlier agent has started. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_COMMAND_CHECK_H
#define CONCLAVE_AGENT_LIFECYCLE_COMMAND_CHECK_H

#include <uv.h>

#include "agent/store/task_table.h"
#include "base/err.h"

struct command_check; /* opaque */

/* `done` is called once, from the loop: `record` says how the command ended; it is NULL if the check itself was killed
 * and has no result. With `info` it is TaskInfo.check that runs. */
int command_check_start(uv_loop_t *loop, int work_fd, struct instance *task, bool info,
                        void (*done)(void *ctx, const struct exit_record *record), void *ctx,
                        struct command_check **ret, struct err *err);
/* Cancels a check whose `done` has not been called yet. The command runs on until it exits or times out. */
void command_check_stop(struct command_check *c);

#endif
