/* SPDX-License-Identifier: Apache-2.0
 * Makes the OCI bundle that crun or runc starts: an overlay on the image, the volumes, and config.json.
 *
 * All of it is mounted in the shim's namespace and ends with the shim. The runtime makes only a mount and a cgroup
 * namespace. It joins the PID namespace of shim/init.h. The other namespaces and the control groups are as for a plain
 * command. */
#ifndef CONCLAVE_AGENT_PREPARE_BUNDLE_H
#define CONCLAVE_AGENT_PREPARE_BUNDLE_H

#include <jansson.h>

#include "agent/prepare/volumes.h"

/* Begins the bundle with the container's root, whose path is returned. `image` is the path of an entry of the store. */
int bundle_root_mount(const struct job *job, const char *image, const char **ret_root, struct err *err);
/* Adds the rest. `writable` lists directories that a read-only root spares. */
int bundle_make(const struct job *job, json_t *process, const json_t *writable, const struct mounts *mounts,
                struct err *err);

#endif
