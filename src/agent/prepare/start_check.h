/* SPDX-License-Identifier: Apache-2.0
 * Predicts from a task's root directory whether its command can start, without mounting its volumes. Another task may
 * still change a volume, so a path that leads through any mount but a tmpfs always passes. */
#ifndef CONCLAVE_AGENT_PREPARE_START_CHECK_H
#define CONCLAVE_AGENT_PREPARE_START_CHECK_H

#include "agent/prepare/root_view.h"

/* Checks the working directory, the program, its interpreter, and the mount points of volumes. */
int start_check_root(struct job *job, const struct task_root *root, struct err *err);
/* Checks devices, host paths, ulimits, the network and sysctls. The process may end up in new namespaces. */
int start_check_host(struct job *job, const struct task_root *root, struct err *err);

#endif
