/* SPDX-License-Identifier: Apache-2.0
 * The PID namespace of an image's processes, which is nested in the shim's, and its process 1.
 *
 * A runtime enters the image's working directory while it still has every capability. If the container's /proc showed
 * the shim, a directory such as /proc/1/root would lead to the host. So the container sees only this init, which has an
 * empty root and no capabilities. It reaps orphans. The command remains the shim's child.
 *
 * The init also copies the task's output (output_pipes.h). It lives in the task's control groups, so that work counts
 * as the task's, and no process of the container can kill it. */
#ifndef CONCLAVE_AGENT_SHIM_INIT_H
#define CONCLAVE_AGENT_SHIM_INIT_H

#include <sys/types.h>

#include "agent/common/cgroup.h"
#include "agent/shim/output_pipes.h"

struct shim_init {
    pid_t pid; /* 0: there is none */
    int fd;    /* a socket to it */
    struct output_pipe pipes[OUTPUT_FILES];
};

/* Starts the init, waits until it is powerless, and links RUNTIME_PID_NAMESPACE to its namespace, whose /proc it has
 * mounted at RUNTIME_PROC. `title` is the shim's argv[0]. Returns 0, or -1 with errno. */
int shim_init_start(struct shim_init *ret, const struct cgroup *group, const struct output_trim *files, char *title);
/* Tells the init that the command has ended. It exits with its last orphan. */
void shim_init_release(const struct shim_init *init);
/* Has the init exit now, which kills the container. A SIGKILL could hit it between reading output and writing that.
 * This waits for a second at most. */
void shim_init_end(const struct shim_init *init);

#endif
