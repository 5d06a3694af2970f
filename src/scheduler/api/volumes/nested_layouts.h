/* SPDX-License-Identifier: Apache-2.0
 * Keeps the nested mounts of a volume when a client that does not know them deploys its stack.
 *
 * Version 0.3.0 gives each relative mount its own volume or config, which would hide the data in the outer volume. The
 * leader therefore redirects such a mount, but only with evidence that the path is nested: the volume's record, the
 * layout that its agent reports, a stack revision, or the service's claim on a volume that it does not otherwise
 * mount. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_NESTED_LAYOUTS_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_NESTED_LAYOUTS_H

#include "scheduler/api/call.h"
#include "scheduler/api/volumes/volume_advice.h"
#include "services/body/compose.h"

/* Edits the specifications of the stack's services. They then borrow from the arena. `notes` may be NULL. */
int nested_layouts_restore(const struct call *call, const char *stack, const struct compose_service *services,
                           size_t count, struct arena *arena, struct volume_notes *notes, struct err *err);

#endif
