/* SPDX-License-Identifier: Apache-2.0
 * Removes directories of containers. A directory moves to <work>/removing before anything in it is removed. So a
 * half-removed directory is never mistaken for a container, and a restarted agent can finish the job.
 * A directory that cannot move is removed in place, and removal_again does not retry it. */
#ifndef CONCLAVE_AGENT_STORE_REMOVAL_H
#define CONCLAVE_AGENT_STORE_REMOVAL_H

#include <stddef.h>

#include "base/err.h"

#define REMOVAL_DIRECTORY "removing"

/* Removes the container's directory `path` with all it holds, which may take long. What a failure leaves waits for
 * removal_again. */
int removal_run(int work_fd, const char *path, struct err *err);

/* Tries all that was left again. Returns how many directories stay; `err` names the first. */
size_t removal_again(int work_fd, struct err *err);

#endif
