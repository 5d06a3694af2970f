/* SPDX-License-Identifier: Apache-2.0
 * Lets a plain command reach its sandbox by the full path, although a directory above it is closed to its user, as
 * /root is. The process gets a mount namespace in which that directory holds only the path to the sandbox. So the user
 * gains nothing else in it, and the host's permissions stay as they are. */
#ifndef CONCLAVE_AGENT_SHIM_SANDBOX_PATH_H
#define CONCLAVE_AGENT_SHIM_SANDBOX_PATH_H

#include "agent/common/spec.h"

/* The process must still be root, have the user's groups, and be in the sandbox. Does nothing if the path is open, or
 * if the host permits no mounts. Returns 0, or -1 with errno. */
int sandbox_path_open(const struct spec *spec);

#endif
