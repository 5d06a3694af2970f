/* SPDX-License-Identifier: Apache-2.0
 * Sends a task's stop signal to its first process alone, so that a worker can let its children finish their jobs.
 *
 * A server behind a shell line must get the signal too, and no shell passes it on by itself. So it also goes
 *  - to the children of a shell that has no trap for it, and
 *  - to what is orphaned once the signal has ended the first process.
 * A filter at the end of a pipeline is spared, because the server still writes to it. No process gets it twice. */
#ifndef CONCLAVE_AGENT_SHIM_STOP_H
#define CONCLAVE_AGENT_SHIM_STOP_H

#include <stddef.h>
#include <sys/types.h>

#define STOP_REACHED_MAX 1024 /* Further processes get only the SIGKILL at the end of the grace period. */

struct stop {
    int signal;
    size_t reached_n;
    pid_t reached[STOP_REACHED_MAX]; /* signalled or spared */
};

/* Begins a stop. Without a /proc of the caller's own namespace, it reaches no further process. */
void stop_first(struct stop *stop, pid_t first, int signal);
/* Goes on with the children of `reaper` that it has not reached yet. */
void stop_orphans(struct stop *stop, pid_t reaper);

#endif
