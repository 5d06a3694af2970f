/* SPDX-License-Identifier: Apache-2.0
 * Handles edits of relative mounts that `up` has not deployed yet. Under Docker, every container would see them. */
#ifndef CONCLAVE_CLI_COMPOSE_LOCAL_EDITS_H
#define CONCLAVE_CLI_COMPOSE_LOCAL_EDITS_H

#include "cli/compose/compose.h"
#include "cli/service/stack_values.h"

/* Warns about each relative mount of a deployed service that differs from the local files. This is best effort. */
void local_edits_warn(struct compose *c, const ServiceView *view);
/* A one-off job cannot update a volume that a running service writes to. This changes its planned `spec` to mount the
 * edited directory instead, or warns if the directory cannot replace the volume. With `write`, or if no writer is
 * running, the job does update the volume, and this warns that deployed services see the edits. */
int local_edits_mount(struct compose *c, const struct values_plan *plan, bool write, Conclave__Services__Spec *spec);
/* Whether a path is inside the target of a mount. Either may be NULL, or end with :OPTIONS. */
bool mount_is_below(const char *path, const char *target);

#endif
