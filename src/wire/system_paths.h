/* SPDX-License-Identifier: Apache-2.0
 * The host paths that belong to the operating system, and so hold no application data. Pure. */
#ifndef CONCLAVE_WIRE_SYSTEM_PATHS_H
#define CONCLAVE_WIRE_SYSTEM_PATHS_H

#include <stdbool.h>

/* Whether the path belongs to the operating system, so that a copy means that of whichever machine it runs on. */
bool host_path_is_system(const char *path);
/* Whether a list whose paths are joined by ':' has this one. */
bool host_paths_have(const char *list, const char *path);

#endif
