/* SPDX-License-Identifier: Apache-2.0
 * Gets images with skopeo and unpacks them with umoci, into a cache whose keys are the digests of their manifests.
 * Tasks that want the same image wait for one pull. An entry holds `rootfs` and `config.json`. */
#ifndef CONCLAVE_AGENT_PREPARE_IMAGE_STORE_H
#define CONCLAVE_AGENT_PREPARE_IMAGE_STORE_H

#include "agent/prepare/job.h"

/* Returns the absolute path of the entry with the job's image. The entry stays as long as the shim lives. */
int image_store_get(const struct job *job, const char **ret_path, struct err *err);

#endif
