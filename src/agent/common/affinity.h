/* SPDX-License-Identifier: Apache-2.0
 * Binds a task to its CPUs (agent/task/cpu_binding.h).
 *
 * A plain command inherits the affinity. A container does not, because crun from 1.25 and current runc reset it.
 * So the runtime calls the shim's program as a createRuntime hook, after the reset and before the command starts. */
#ifndef CONCLAVE_AGENT_COMMON_AFFINITY_H
#define CONCLAVE_AGENT_COMMON_AFFINITY_H

#include <sys/types.h>

#include "agent/common/cpu_mask.h"

#define AFFINITY_HOOK_PROGRAM "/proc/1/exe" /* A runtime runs in the PID namespace of its shim. */
#define AFFINITY_HOOK_FLAG    "--bind-cpus"

/* Reads a file SPEC_CPU_MASK. The mask is empty if there is none. */
struct cpu_mask affinity_load(int dir_fd, const char *path);
/* A `pid` of 0 is the caller, and an empty mask changes nothing. Returns 0, or -1 with errno. */
int affinity_set(pid_t pid, const struct cpu_mask *mask);
/* Binds the container whose state is on stdin. Returns the hook's exit status. */
int affinity_hook_run(void);

#endif
