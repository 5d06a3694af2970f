/* SPDX-License-Identifier: Apache-2.0
 * Says when a copy writes a volume beside a service of another file, because that was asked for. Pure.
 *
 * Apply sends no writer to such a volume (homes.h), but it lets a slot that has no home start on any machine. So these
 * rules are the leader's policy, and need no feature level of their own.
 *
 *  - A guest is a service or job that was made without a file, or that names its machine by a constraint.
 *  - A single copy or a job without a file goes to the volume of its name, if there is only one.
 *  - Guests do not keep a service from its own volume: the one that it, or else its file, has claimed before. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_SHARING_H
#define CONCLAVE_SCHEDULER_PLANNER_SHARING_H

#include "scheduler/state/volumes/homes.h"

struct sharer { /* a slot, or that of a service that is about to be made */
    const char *role, *service, *source;
    uint64_t index; /* as in a claim */
    bool follows;   /* it goes where a single copy would */
};

/* With such a constraint the author has said where the copy runs, so nothing sends it anywhere. */
bool sharing_names_machine(const Conclave__Services__Spec *spec);
/* Returns the volume of this name that the slot has claimed from the same file, or else one that its file has claimed;
 * or NULL. */
const struct volume *sharing_own_volume(const struct state *state, const struct sharer *who, const char *name);
/* Returns the family's current volume if it has exactly one, or NULL. */
const struct volume *sharing_only_volume(const struct volume_list *family);
/* Returns a service of another file that has claimed the volume, writes it, and is no guest; or NULL. `dormant` also
 * takes one that has no copy now. */
const struct service *sharing_rival(const struct state *state, const struct volume *volume, const char *source,
                                    bool dormant);
/* Returns slot_home, with these rules added. */
struct home sharing_home(const struct state *state, const struct slot *slot);

#endif
