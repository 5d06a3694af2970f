/* SPDX-License-Identifier: Apache-2.0
 * Writes the hosts, hostname and resolv.conf of a container that has an image, a network or a name of its own. */
#ifndef CONCLAVE_AGENT_PREPARE_ETC_FILES_H
#define CONCLAVE_AGENT_PREPARE_ETC_FILES_H

#include "agent/prepare/cni.h"
#include "agent/prepare/volumes.h"

int etc_files_add(const struct job *job, const struct cni_result *network, struct mounts *mounts, struct err *err);

#endif
