/* SPDX-License-Identifier: Apache-2.0
 * The preparer's part of named volumes (agent/volumes/volumes.h). The agent has made and marked their directories. The
 * preparer locks them for its shim, and fills a new one from the image. It mounts the device of a replicated one. */
#ifndef CONCLAVE_AGENT_PREPARE_NAMED_VOLUME_H
#define CONCLAVE_AGENT_PREPARE_NAMED_VOLUME_H

#include "agent/prepare/job.h"

/* Waits until the task may have all of its named volumes, and locks them. */
int named_volumes_lock(struct job *job, struct err *err);
/* Returns a descriptor of the volume's directory, or an error. `image` is the path of the image's files, or NULL. */
int named_volume_open(const struct job *job, const struct container_volume *v, const char *image, struct err *err);
/* Fails if a replicated volume was closed meanwhile. A demotion finds only those who have it among their mounts, so
 * this must follow when all are in place. */
int named_volumes_confirm(struct job *job, struct err *err);

#endif
