/* SPDX-License-Identifier: Apache-2.0
 * What a task sees of its host's files. The shim's process makes these mounts in its own namespace before the exec:
 *
 *   /proc              its own processes
 *   /etc/resolv.conf   one that names the agent's name server, with --dns; in an executor's network, the executor's
 *   /tmp, /var/tmp     Both are the directory .tmp of its sandbox.
 *   /dev/shm           a file system of its own, whose pages count in the task's memory and go with it
 *   work directory     empty but for the path to the task's own sandbox and identity; files of the agent and of other
 *                      tasks are not there
 *
 * The shim itself reaches its directory through its working directory, which lies below what is mounted here. */
#ifndef CONCLAVE_AGENT_HOST_SPAWN_MOUNTS_H
#define CONCLAVE_AGENT_HOST_SPAWN_MOUNTS_H

#include "agent/host/spawn.h"

/* The working directory is the directory of the launch. Returns the step that failed, with errno; NULL: none. Makes
 * only system calls, because it shares the agent's memory. */
const char *spawn_mounts_make(const struct spawn *spawn);

#endif
