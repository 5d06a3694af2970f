/* SPDX-License-Identifier: Apache-2.0
 * The shim's side of preparing a container (preparer.h): namespaces, the preparer's process, and its results. */
#ifndef CONCLAVE_AGENT_SHIM_PREPARE_H
#define CONCLAVE_AGENT_SHIM_PREPARE_H

#include <sys/types.h>

#include "agent/shim/child.h"

/* Gives the shim the network and host name that the spec asks for, so that all its children have them.
 * *ret_host_network is the namespace that it has left, or -1. Returns -1 with errno on failure. */
int shim_namespaces_make(const struct spec *spec, int *ret_host_network);
/* Starts the preparer with `errors_fd` as its stderr. Returns -1 with errno on failure. */
pid_t shim_preparer_start(const struct shim_files *files, int host_network, int errors_fd);
/* Reads a number that preparer or runtime have left in a file. Returns 0 if there is none. */
int shim_number_read(const char *path);
/* Records that `who` has failed with this wait status and has printed why into `fd`. */
void shim_failure_note(const char *who, int status, int fd, struct exit_record *ret);

/* Tells whether the agent has passed SHIM_FD_NETWORK, and has an exec close it. */
bool shim_joined_network(void);

#endif
