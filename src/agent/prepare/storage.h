/* SPDX-License-Identifier: Apache-2.0
 * Mounts a volume that lies on shared storage. The mount exists only in the namespaces of its task, so a server that
 * hangs is seen by neither the agent nor another task, and the kernel unmounts it when the task has ended. */
#ifndef CONCLAVE_AGENT_PREPARE_STORAGE_H
#define CONCLAVE_AGENT_PREPARE_STORAGE_H

#include "agent/prepare/job.h"

/* Returns NULL if the volume does not lie on shared storage. */
const Conclave__Services__Storage *storage_of(const struct job *job, const struct container_volume *v);
/* Returns a descriptor of its root, or an error. `image` is the path of the image's files, or NULL. */
int storage_open(const struct job *job, const struct container_volume *v, const char *image, struct err *err);

#endif
