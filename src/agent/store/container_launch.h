/* SPDX-License-Identifier: Apache-2.0
 * What a container of an earlier process runs, by the `launch` file of its directory. */
#ifndef CONCLAVE_AGENT_STORE_CONTAINER_LAUNCH_H
#define CONCLAVE_AGENT_STORE_CONTAINER_LAUNCH_H

#include "agent/task/launch.h"

/* Free with launch_free. An error: the file cannot be read, or is the launch of another container. */
int container_launch_load(int work_fd, const char *path, struct launch **ret, struct err *err);

#endif
