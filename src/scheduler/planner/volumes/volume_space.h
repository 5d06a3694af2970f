/* SPDX-License-Identifier: Apache-2.0
 * Judges whether volumes fit on a machine's disk. Creation, drains, restores and new secondaries all ask here. Pure.
 *
 * Only the leader knows the free space, so apply never depends on it. Space that other volumes are about to take on
 * the machine counts as used. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_VOLUMES_VOLUME_SPACE_H
#define CONCLAVE_SCHEDULER_PLANNER_VOLUMES_VOLUME_SPACE_H

#include "scheduler/state/state.h"

#define SPACE_UNKNOWN UINT64_MAX

struct point;
struct version;
struct volume;

struct free_space {
    /* Returns what the agent has reported, including what it can delete; or SPACE_UNKNOWN. The member may be NULL. */
    uint64_t (*bytes)(const void *ctx, const struct agent *agent);
    const void *ctx;
};

/* Returns the space that the volume takes on another machine. */
uint64_t volume_space_needed(const struct volume *volume);
/* Likewise for a volume that is created from the point, which may be NULL. */
uint64_t point_space_needed(const struct point *point);
/* Returns the space for the replicated volumes that a copy of the version would create on the agent. */
uint64_t version_space_needed(const struct state *state, const struct version *version, const struct agent *agent);
/* Returns by how much the bytes exceed what the agent has `reported`. This ranks machines. */
uint64_t space_shortfall(const struct state *state, const struct agent *agent, uint64_t reported, uint64_t bytes);
/* The same, but 0 if the agent's rounding could explain it. This rules machines out. */
uint64_t space_lacking(const struct state *state, const struct agent *agent, uint64_t reported, uint64_t bytes);
/* Whether the bytes may fit into a space that an agent has reported, and therefore rounded down. */
bool space_may_fit(uint64_t bytes, uint64_t reported);

static inline uint64_t free_space_of(struct free_space space, const struct agent *agent) {
    return space.bytes ? space.bytes(space.ctx, agent) : SPACE_UNKNOWN;
}

#endif
