/* SPDX-License-Identifier: Apache-2.0
 * Finds a shim that is dying. A killed init loses its locks first, and only then does the kernel end the rest of its
 * namespace, which takes as long as the slowest write of those processes. For a container with named volumes that time
 * matters, so the agent notes the shim's process in the file `holder`: "PID START-TICKS". */
#ifndef CONCLAVE_AGENT_LIFECYCLE_HOLDER_H
#define CONCLAVE_AGENT_LIFECYCLE_HOLDER_H

#include <sys/types.h>

/* `path` is the container's directory. A failure is logged. */
void holder_note(int work_fd, const char *path, pid_t shim);
/* Returns the noted process if it has not ended yet, or 0. It is valid only for containers of this boot. */
pid_t holder_find(int work_fd, const char *path);

#endif
