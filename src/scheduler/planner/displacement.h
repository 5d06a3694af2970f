/* SPDX-License-Identifier: Apache-2.0
 * Chooses the copies that leave a full machine for a waiting copy that needs to run there. Pure.
 *
 * The planner and `conclave doctor --survives` both ask here, so the prediction follows the leader's own rule. A plan
 * is all or nothing: no copy moves unless the waiting copy fits afterwards, and each has a machine to go to. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_DISPLACEMENT_H
#define CONCLAVE_SCHEDULER_PLANNER_DISPLACEMENT_H

#include "scheduler/state/services/displaced.h"

#define DISPLACED_MAX 64 /* copies that move for one waiting copy */

struct displacement_scene {
    const struct state *state;
    const struct version *version; /* of the waiting copy */
    const struct agent *agent;     /* where it must run */
    uint64_t slot;                 /* its slot, for which some copies may be moving already; or 0 */
    /* A copy that depends on the waiting service may never become ready without it. If this is true, such copies are
     * tried after all others. Otherwise they stay. */
    bool tries_dependents;
    bool own_role_only; /* The waiting copy has not failed over, so it can only count on evicting tasks of its role. */
    bool needs_images;  /* A copy stays if its target would have to pull the image. */
    /* Sets what a new copy could get on the agent, counting all preemptible tasks as free. Returns false if the agent
     * takes no copies. */
    bool (*room_of)(void *ctx, const struct agent *agent, struct resources *ret);
    /* Whether a copy of the version could start on the agent without a pull. Such a target is preferred. */
    bool (*has_image)(void *ctx, const struct version *version, const struct agent *agent);
    /* Whether the slot's copy must stay, for example because it is part of another plan. May be NULL. */
    bool (*is_taken)(void *ctx, const struct slot *slot);
    void *ctx;
};

struct displaced_copy {
    const struct slot *slot;
    const struct task *task;
    const struct agent *target; /* NULL: its replacement has been launched */
};

struct displacement {
    struct displaced_copy copies[DISPLACED_MAX];
    unsigned count;
    int64_t judgements; /* of machines, as a measure of the work that it took */
};

/* Returns whether the waiting copy fits after these moves and the eviction of preemptible tasks. */
bool displacement_plan(const struct displacement_scene *scene, struct displacement *ret);

/* Sets the agent's free resources, including those of its preemptible tasks. */
void room_with_evictions(const struct state *state, const struct agent *agent, struct resources *ret);
/* Reduces such a room to what a copy of the version is certain to get. It can evict the tasks of its own role. With
 * `fails_over`, it can also evict those of roles that have no guarantee. */
void room_restrict(const struct state *state, const struct agent *agent, const struct version *version, bool fails_over,
                   struct resources *room);

#endif
