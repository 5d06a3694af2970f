/* SPDX-License-Identifier: Apache-2.0
 * The host name of a stack's copy, which follows from its version and its launch. Apply does not ask. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_COPY_NAMES_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_COPY_NAMES_H

#include "scheduler/state/services/services.h"
#include "services/spec/templates.h"

/* `copy` is a task of that slot and that version. The result borrows from the state. */
struct template_values copy_template_values(const struct state *state, const struct slot *slot,
                                            const struct version *version, const struct task *copy);
/* Writes the host name of a copy on a network. Returns false if it states none, so that this is its container's id. */
bool copy_host_name(const struct state *state, const struct slot *slot, const struct version *version,
                    const struct task *copy, char ret[HOST_NAME_BYTES]);

#endif
