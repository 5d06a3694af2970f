/* SPDX-License-Identifier: Apache-2.0
 * Gives an empty volume on shared storage the files, owner and mode of the image's directory, as Docker does.
 *
 * Copies on several machines may do that at once, and any of them may be cut off. So each copies into a directory of
 * its own in the volume, and renames that to the seed when it is whole. Whoever finds a seed moves its files up. */
#ifndef CONCLAVE_AGENT_PREPARE_STORAGE_FILL_H
#define CONCLAVE_AGENT_PREPARE_STORAGE_FILL_H

#include "agent/prepare/job.h"

/* `root` is that of the mount. `image` is the path of the image's files, or NULL. */
int storage_fill(const struct job *job, const struct container_volume *v, const char *image, int root, struct err *err);

#endif
