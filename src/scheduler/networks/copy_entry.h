/* SPDX-License-Identifier: Apache-2.0
 * What a view says about the names of one copy. Agents derive the usual names, which keeps a view small. Pure. */
#ifndef CONCLAVE_SCHEDULER_NETWORKS_COPY_ENTRY_H
#define CONCLAVE_SCHEDULER_NETWORKS_COPY_ENTRY_H

#include "scheduler/state/services/services.h"
#include "wire/overlay/netview.h"

/* `copy` is a task of that slot and that version. The entry lives in the arena, and lacks `address` and `yields`. */
Conclave__Networks__Copy *copy_entry_of(const struct state *state, const struct slot *slot,
                                        const struct version *version, const struct task *copy, struct arena *arena);

#endif
