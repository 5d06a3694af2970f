/* SPDX-License-Identifier: Apache-2.0
 * Writes the hosts, hostname and resolv.conf of a container that has an image, a network or a name of its own. */
#ifndef CONCLAVE_AGENT_PREPARE_ETC_FILES_H
#define CONCLAVE_AGENT_PREPARE_ETC_FILES_H

#include "agent/prepare/volumes.h"

/* `address` is the container's own, or "". */
int etc_files_add(const struct job *job, const char *address, struct mounts *mounts, struct err *err);

#endif
