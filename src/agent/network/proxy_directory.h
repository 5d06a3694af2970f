/* SPDX-License-Identifier: Apache-2.0
 * The directory in which an agent keeps the proxy's file. It contains private keys, so it is always in memory, and only
 * root and the proxy's containers can reach it. It survives restarts of the agent and of the proxy, but no reboot.
 *
 *   /run/conclave-proxies/          mode 0700; a tmpfs is mounted here unless /run is one
 *     DEVICE-INODE/                 of the agent's work directory
 *       routes                      as the leader has sent them
 *       next                        the next file, which Traefik must not see before it is complete
 *       mounted/                    routes.yml and certificates.yml */
#ifndef CONCLAVE_AGENT_NETWORK_PROXY_DIRECTORY_H
#define CONCLAVE_AGENT_NETWORK_PROXY_DIRECTORY_H

#include "agent/task/launch.h"
#include "base/err.h"

#define PROXY_DIRECTORY_BYTES   96
#define PROXY_DIRECTORY_MOUNTED "mounted"
#define PROXY_TEMPLATE_FILE     "routes"
#define PROXY_NEXT_FILE         "next"
#define PROXY_ROUTES_FILE       PROXY_DIRECTORY_MOUNTED "/routes.yml"
#define PROXY_CERTIFICATES_FILE PROXY_DIRECTORY_MOUNTED "/certificates.yml"

bool task_gets_proxy_file(const struct launch_task *task);

/* Creates the directory if necessary, and writes the path of the part that containers mount. */
int proxy_directory_provide(int work_fd, char ret[PROXY_DIRECTORY_BYTES], struct err *err);
/* Creates the directory likewise. Returns a descriptor, or a negative error code. */
int proxy_directory_open(int work_fd, struct err *err);
/* Deletes all files. The directories stay, because a container that is being prepared may be about to mount one. */
void proxy_directory_clear(int work_fd);
void proxy_directory_remove(int work_fd);

#endif
