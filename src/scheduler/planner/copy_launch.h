/* SPDX-License-Identifier: Apache-2.0
 * Makes the ACCEPT that launches the next copy of a slot. For its agent that is a task like any other. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_COPY_LAUNCH_H
#define CONCLAVE_SCHEDULER_PLANNER_COPY_LAUNCH_H

#include "scheduler/state/services/services.h"
#include "wire/arena.h"

#define COPY_LAUNCH_ARENA_BYTES (4u << 20) /* more than the largest specification needs */

/* `taken` is what the copy takes of the agent. The message lives in the arena and borrows from the state. */
Conclave__Log__Accept *copy_launch(const struct state *state, const struct slot *slot, const struct agent *agent,
                                   const struct resources *taken, struct arena *arena);
/* Returns the packed TaskInfo for a start check. It has no slot and no assigned ports, and does not force a pull. */
ProtobufCBinaryData copy_preview(const struct state *state, const struct version *version, const struct agent *agent,
                                 struct arena *arena);
/* The same for a specification that is not deployed. The result is empty if the specification is invalid. */
ProtobufCBinaryData spec_preview(const Conclave__Services__Spec *spec, const char *name, const char *role,
                                 const char *digest, const struct agent *agent, struct arena *arena);

#endif
