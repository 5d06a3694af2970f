/* SPDX-License-Identifier: Apache-2.0
 * Prefers one machine for the new local volumes and host paths of a stack. Pure.
 *
 * Each additional machine with a volume that the application needs is another single point of failure. Other volumes
 * (serving_path.h) take no part, because a backup should not share the fate of its database.
 * Services with the same image are likely to be members of one database cluster, and are never drawn together. This is
 * only a preference of the leader for copies that have no home yet, so it never blocks a launch or moves a volume. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_VOLUME_AFFINITY_H
#define CONCLAVE_SCHEDULER_PLANNER_VOLUME_AFFINITY_H

#include "scheduler/planner/planner.h"
#include "wire/resources_use.h"

#define AFFINITY_TWINS_MAX 16

struct volume_affinity { /* all zeros: no preference */
    uint32_t agent;      /* stores the volumes of the most other services of the stack; 0: none does */
    /* private */
    uint32_t twin_agents[AFFINITY_TWINS_MAX]; /* store the volume of a service with the same image */
    unsigned twin_count;
    uint64_t constrained_version; /* of a service with constraints whose volume does not exist yet, or 0 */
    struct resources_size size;   /* of the copy and of those that will follow it */
};

struct volume_launch { /* a proposed launch that will create a service's volumes */
    uint64_t service, slot;
    uint32_t agent;
};

/* Whether the version belongs to a stack, and all of its copies write a volume that only one machine stores. */
bool version_writes_local_volume(const struct state *state, const struct version *version);
/* For a slot without a home. It takes two passes over the services. */
struct volume_affinity volume_affinity_find(const struct planner *p, const struct slot *slot);
/* Whether another machine that is otherwise equal would be a better choice. */
bool volume_affinity_avoids(const struct planner *p, const struct volume_affinity *affinity, const struct agent *agent);
/* Records a proposed launch, so that the other services follow it before its volumes are in the state. */
void volume_affinity_note_launch(struct planner *p, const struct slot *slot, const struct agent *agent);

#endif
