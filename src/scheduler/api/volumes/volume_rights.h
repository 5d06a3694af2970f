/* SPDX-License-Identifier: Apache-2.0
 * Decides who may change a volume. Every user who can run services in its role may, unless the volume is cluster-wide
 * (state/authors.h). Other roles depend on such a volume, so only a privileged user may change it. Only such a
 * user may read the proxy's volume. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_RIGHTS_H

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/api/call.h"

/* Returns ERR_FORBIDDEN if `spec` adds a mount of a volume that the caller may not change or read. `before` is the
 * version that it replaces, or NULL. */
int volume_mounts_check(const struct caller *caller, const struct state *state, const char *role,
                        const Conclave__Services__Spec *before, const Conclave__Services__Spec *spec, struct err *err);
/* The same for the task or executor of a framework. `container` may be NULL. */
int volume_container_check(const struct caller *caller, const struct state *state, const char *role,
                           const Mesos__V1__ContainerInfo *container, struct err *err);

/* These return false after an error response. */
bool call_owns_volumes(const struct call *call, const char *role);
/* Requires that the caller owns the role's volumes. */
bool call_may_read_volume(const struct call *call, const char *role, const char *name);
bool call_may_change_volume(const struct call *call, const char *role, const char *name);

#endif
