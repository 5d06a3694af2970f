/* SPDX-License-Identifier: Apache-2.0
 * Judges machines as the destination of a volume that a drain moves. The leader and the reader both ask here. Pure.
 *
 * A drain moves one volume at a time, but all volumes of a mount group must go to the same machine, or the workload
 * that mounts them could not start. Only a drain whose deadline has stopped the services anyway separates them. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_DRAIN_GROUP_H
#define CONCLAVE_SCHEDULER_PLANNER_DRAIN_GROUP_H

#include "scheduler/planner/placement.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/resources_use.h"

#define DRAIN_GROUP_MAX 64 /* further volumes are not considered */

struct drain_group {
    const struct agent *destination;                 /* already has a volume of the group, or its secondary; or NULL */
    const struct volume *remaining[DRAIN_GROUP_MAX]; /* on the draining machine */
    unsigned count;
    /* private */
    const struct agent *home;
    bool has_begun;             /* this drain has moved a volume of the group to `destination` */
    uint64_t bytes;             /* the disk space for the remaining volumes */
    struct resources_size size; /* of the services that write them */
};

struct drain_candidate {
    const struct agent *agent;
    bool ready;          /* it can start tasks */
    uint64_t free_bytes; /* as in struct free_space */
};

struct drain_verdict {
    struct placement why;          /* whether the machine can take the volume itself */
    const struct service *service; /* that would not fit there, or NULL */
    bool separates;                /* the rest of the group could not be on that machine too */
    bool lacks_space;              /* its disk seems too small for the volume */
    bool is_allowed;
    /* The original directory of an earlier move, which must go to the trash before the move begins; or NULL. */
    const struct volume *leftover;
};

/* Takes one pass over the services. */
void drain_group_find(const struct state *state, const struct volume *volume, struct drain_group *ret);
struct drain_verdict drain_group_judge(const struct state *state, const struct drain_group *group,
                                       const struct volume *volume, struct drain_candidate candidate);
/* Whether another machine is removing a directory that keeps one of the agent's volumes from moving there. */
bool drain_awaits_removal(const struct state *state, const struct agent *agent);

#endif
