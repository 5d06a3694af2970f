/* SPDX-License-Identifier: Apache-2.0
 * The host paths that a service of a stack mounts, and which of them may hold the data of one machine. Pure.
 *
 * Apply decides by these functions, so a change of the list of system paths needs a new feature level. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_PATHS_H
#define CONCLAVE_SERVICES_SPEC_SPEC_PATHS_H

#include "services/spec/spec.h"
#include "wire/system_paths.h"

#define HOST_PATHS_LEVEL 3
#define HOST_PATH_BYTES  1025

/* Tells a host path from the name of a volume. */
static inline bool is_host_path(const char *name) {
    return *name == '/';
}
/* Whether `path` is `directory`, or lies below it. */
bool host_path_within(const char *path, const char *directory);
bool host_paths_overlap(const char *a, const char *b);

/* Writes the source of the i-th mount. False: that is no host path. */
bool spec_host_path(const Conclave__Services__Spec *spec, size_t i, char ret[HOST_PATH_BYTES]);
bool spec_has_host_paths(const Conclave__Services__Spec *spec);
bool spec_mount_writes(const Conclave__Services__Spec *spec, size_t i);
/* Whether x-shared-paths covers the path. */
bool spec_path_is_shared(const Conclave__Services__Spec *spec, const char *path);
/* Whether the specification lets an agent make the directory. `remote`: an agent has reported it so. */
bool spec_path_may_be_made(const Conclave__Services__Spec *spec, const char *path, bool remote);
/* Returns ERR_INVALID with the key named. */
int spec_paths_check(const Conclave__Services__Spec *spec, struct err *err);

/* Adds the host paths that are neither the system's, nor shared, nor in the list `remote`. Only with `stays` do they
 * count as written. */
void policy_paths_add(struct policy *policy, const Conclave__Services__Spec *spec, bool stays, const char *remote);

#endif
