/* SPDX-License-Identifier: Apache-2.0
 * The leader's policy for mirrors (state/points/mirrors.h). Pure.
 *
 *   - A point of a replicated volume has its home on the primary's machine, and a mirror on the secondary's.
 *   - An only copy moves to a machine on which its services could run, if its agent cannot keep it, if it blocks a
 *     backup, or if its machine is drained together with its volumes.
 *   - A mirror takes over when the home is away. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_VOLUMES_MIRROR_POLICY_H
#define CONCLAVE_SCHEDULER_PLANNER_VOLUMES_MIRROR_POLICY_H

#include "scheduler/state/points/mirrors.h"

struct command;

struct mirror_machine {
    bool is_connected;
    bool has_mirrors;        /* its agent sends and fetches them */
    uint64_t bytes;          /* the space for them */
    uint64_t snapshot_space; /* for the temporary copy of a backup; 0: unknown, or a copy takes none */
};

struct mirror_policy {
    void (*propose)(void *ctx, const struct command *command);
    struct mirror_machine (*machine_of)(void *ctx, const struct agent *agent);
    void *ctx;
    /* private: where the scan and the search continue */
    uint64_t last_point;
    uint32_t last_agent;
};

/* Examines the next slice of the points, and proposes at most one step for each. Call it again only after those
 * commands have been applied. Returns whether the scan is unfinished. */
bool mirror_policy_run(struct mirror_policy *policy, const struct state *state);
/* Whether the point is to leave its machine, and no other one can take it. In doubt it returns false. */
bool mirror_policy_is_stranded(struct mirror_policy policy, const struct state *state, const struct point *point);

#endif
