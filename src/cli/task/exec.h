/* SPDX-License-Identifier: Apache-2.0
 * What the commands share that enter a task: task exec, task attach, stack run and forward. */
#ifndef CONCLAVE_CLI_TASK_EXEC_H
#define CONCLAVE_CLI_TASK_EXEC_H

#include "cli/client/client.h"
#include "cli/task/exec_session.h"

/* Fills in `master` and `path` of the wish, and returns what `session` does with it: one of exec_session.h. */
int exec_enter(const struct options *o, const char *task, const char *framework, struct exec_wish wish,
               int (*session)(const struct exec_wish *wish, struct err *err), struct err *err);

#endif
