/* SPDX-License-Identifier: Apache-2.0
 * Gets images with skopeo, into a cache whose keys follow from the digests of their manifests. Tasks that want the same
 * image wait for one pull. The entry of an image holds `config.json`, and names those of its layers (image_stack.h).
 * image_pull.h describes the parts of a pull.
 *
 * What was pulled with the credentials of a role lies in that role's scope (Order.image_scope). Names, images and
 * layers all have the scope in their keys. So no other role gets at it: not by its name or digest, and not by a
 * manifest of its own that names those layers. */
#ifndef CONCLAVE_AGENT_PREPARE_IMAGE_STORE_H
#define CONCLAVE_AGENT_PREPARE_IMAGE_STORE_H

#include "agent/prepare/job.h"
#include "agent/common/image_bounds.h"

#define IMAGE_ORIGINAL "original.json" /* in an entry: the configuration as its source has it; it may be missing */

/* Returns the absolute path of the entry with the job's image. The entry stays as long as the shim lives. If the
 * image was looked up or has a given digest, the container's directory gets PREPARER_DIGEST. */
int image_store_get(const struct job *job, const char **ret_path, struct err *err);
/* Downloads the job's registry image into the job's directory, as the files of agent/images/transfer.h, and writes
 * PREPARER_DIGEST. */
int image_store_save(const struct job *job, struct err *err);
/* Removes the images that no task uses, but for those that `kept` names. That list ends with NULL. */
int image_store_prune(char *const *kept, struct err *err);

#endif
