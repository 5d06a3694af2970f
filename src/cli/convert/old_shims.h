/* SPDX-License-Identifier: Apache-2.0
 * Ends the tasks that still run under shims of 5b80e55, which today's agent cannot take over. It does so as the old
 * agent would: a note `kill` in the launch's directory, then signals to the shim, which leaves its exit record there.
 * So an agent of either version reports TASK_KILLED, even if the command exits with 0 or the conversion fails later. */
#ifndef CONCLAVE_CLI_CONVERT_OLD_SHIMS_H
#define CONCLAVE_CLI_CONVERT_OLD_SHIMS_H

#include "agent/task/launch_key.h"

struct old_launch {
    struct launch_key key; /* owned */
    char *path;            /* owned; tasks/FRAMEWORK/TASK/INDEX.N.K */
    bool ended;            /* by old_shims_end */
};

/* Returns when no shim of these launches lives. Tasks get SIGTERM, and SIGKILL after the grace. */
int old_shims_end(int work_fd, struct old_launch *launches, size_t count, uint64_t grace_ms, struct err *err);

#endif
