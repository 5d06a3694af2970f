/* SPDX-License-Identifier: Apache-2.0
 * Keeps the volumes of a mount group on one machine while a drain moves them one at a time. Pure.
 *
 * This is only a preference. If no machine can take the whole group, the drain still has to empty its machine. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_DRAIN_GROUP_H
#define CONCLAVE_SCHEDULER_PLANNER_DRAIN_GROUP_H

#include "scheduler/state/volumes/volumes.h"
#include "wire/resources_use.h"

#define DRAIN_GROUP_MAX 64 /* further volumes are not considered */

struct drain_group {
    const struct agent *destination; /* already has a volume of the group, or its secondary; or NULL */
    uint64_t bytes;                  /* the disk space for the volumes that remain to be moved */
    /* private */
    const struct volume *remaining[DRAIN_GROUP_MAX]; /* on the draining machine */
    unsigned count;
    struct resources_size size; /* of the services that write them */
};

/* Takes one pass over the services. */
void drain_group_find(const struct state *state, const struct volume *volume, struct drain_group *ret);
/* Whether the agent can take all remaining volumes of the group, and run their writers. */
bool drain_group_fits(const struct state *state, const struct drain_group *group, const struct agent *agent);

#endif
