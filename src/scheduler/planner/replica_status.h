/* SPDX-License-Identifier: Apache-2.0
 * Combines the record of a replicated volume with the reports of its sides, for replica_plan.h. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_REPLICA_STATUS_H
#define CONCLAVE_SCHEDULER_PLANNER_REPLICA_STATUS_H

#include "scheduler/planner/replica_plan.h"

struct side_status {
    const struct agent *agent; /* NULL: there is none, or the cluster does not know it */
    struct agent_sides all;
    const struct replica_report *any; /* its report of the volume, or NULL */
    const struct replica_report *now; /* the same if the leader may act on it: it is of this epoch, and not suspect */
    struct replica_evidence evidence; /* of `any`, or zeros */
    struct replica_stamp leader_saw;
    bool paired;  /* `any` names the same two sides as the log */
    bool suspect; /* it is behind a witness, and has not reported that yet */
};

struct volume_status {
    const struct replica_scene *scene;
    const struct state *state;
    const struct volume *v;
    struct side_status primary, secondary;
};

static inline bool is_named(const struct replica_view *view, const char *role, const char *name) {
    return !strcmp(view->name, name) && !strcmp(view->role, role);
}

static inline bool is_rolled_back(const struct side_status *side) {
    return side->evidence.trust == TRUST_ROLLED_BACK;
}

static inline bool is_stalled(const struct side_status *side) {
    return side->evidence.probe >= PROBE_OVERDUE;
}

static inline bool is_unheard(const struct side_status *side) {
    return side->all.unheard_ms >= REPLICA_UNHEARD_MS || side->all.machine_suspect;
}

/* For any agent. It consults no witness. */
struct side_status side_status_of(const struct replica_scene *scene, const struct volume *v, const struct agent *agent);
/* It also records the heartbeats of the two sides in the scene's witnesses. */
struct volume_status volume_status_of(const struct replica_scene *scene, const struct volume *v);

/* Whether a replica can be used. Failovers, choices, restores and recoveries all rely on this one judgment. */
struct replica_condition {
    const struct agent *agent; /* NULL: the volume has no such replica, or the cluster has forgotten its machine */
    bool is_dead;              /* its machine was given up, or neither the masters nor the other replica can reach it */
    bool is_reported;          /* its agent is connected, so `fault` describes the data */
    const char *fault;         /* why its data cannot be used; NULL: it is consistent */
    bool can_take_over;        /* it is the secondary, and provably has every acknowledged write */
    bool is_outdated;          /* the log says that it lacks writes */
    uint64_t current_wall_ms;  /* when its data was last known to be current; 0: it still is, or that is not known */
};
struct replica_condition replica_condition_of(const struct volume_status *vs, enum replica_choice side);
/* Whether the secondary takes over as soon as the primary fails. */
bool volume_can_fail_over(const struct volume_status *vs);
/* Returns the usable replica with the newest data other than the primary. Its `agent` is NULL if there is none. */
struct replica_condition replica_best_standby(const struct volume_status *vs);

struct side_fault {
    const struct side_status *side;
    const char *text; /* NULL: there is no fault */
};
/* Finds a loss of redundancy that the log does not show yet, by the rule in wire/health/volumes.h. */
struct side_fault volume_unlogged_fault(const struct volume_status *vs);
bool side_lacks_room(const struct side_status *side, uint64_t bytes);
/* Says why the volume cannot grow now to `bytes` more than the size in the log. */
enum growth_wait volume_growth_wait(const struct volume_status *vs, uint64_t bytes);
/* Whether the volume and all that are mounted with it could fail over now. */
bool companions_are_ready(const struct volume_status *vs);

#endif
