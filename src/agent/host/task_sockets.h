/* SPDX-License-Identifier: Apache-2.0
 * Checks whether any process of a task has a listening socket. The network namespace alone cannot show that, because
 * a task may share it with the host, the agent or other tasks. */
#ifndef CONCLAVE_AGENT_HOST_TASK_SOCKETS_H
#define CONCLAVE_AGENT_HOST_TASK_SOCKETS_H

#include <sys/types.h>

enum task_sockets {
    SOCKETS_NO_PROCESS, /* the task has just ended, so the result proves nothing */
    SOCKETS_NOT_LISTENING,
    SOCKETS_MAY_LISTEN /* also if the processes cannot be examined, or are too many */
};

/* Examines the descendants of the shim. */
enum task_sockets task_sockets_examine(pid_t shim);

#endif
