/* SPDX-License-Identifier: Apache-2.0
 * Says on which machine a slot must run because of its volumes, and what keeps it from starting there. Pure.
 *
 * Apply, the planner and `conclave why` all ask here. It keeps the invariants data_stays and one_writer.
 *
 *  - A slot that has claimed a volume runs at that volume's home, and nowhere else.
 *  - A single copy or a job without a claim goes to the one machine that has a volume of the name. If several have one,
 *    a writer waits for `volume choose`, and a reader goes to the one that is written.
 *  - One of several writers takes a volume that no slot holds, or else any machine. Several readers have no home.
 *  - In a stack, all copies that mount a shared volume go where a single copy would. While none of a service's own
 *    volumes exists, it goes to one that another service mounts together with them.
 *  - A host path (host_paths.h) leads to each home that its stack has at, above or below it, unless the constraints
 *    rule that machine out. Its first writer goes to where the services that are tied to it run already (ties.h).
 *  - No writer is sent to a volume that a service of another file writes. The leader's exceptions are in
 *    planner/sharing.h. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_HOMES_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_HOMES_H

#include "scheduler/state/volumes/volumes.h"

enum home_kind {
    HOME_ANY,    /* no volume decides */
    HOME_AT,     /* `volume` does */
    HOME_CHOICE, /* `volume` and `other` have one name, and the slot has claimed neither */
    HOME_APART   /* `volume` and `other` lie on different machines, and the slot needs both */
};

struct home {
    enum home_kind kind;
    const struct volume *volume, *other;
    const struct agent
        *agent;   /* of HOME_AT; NULL if the cluster has forgotten it. Without `volume`, a tied copy runs there */
    bool claimed; /* the slot has claimed `volume` */
};

/* Of the version that the slot is to run. Below feature level 2 it is HOME_ANY. */
struct home slot_home(const struct state *state, const struct slot *slot);
/* Whether the service has at most one copy at a time. */
static inline bool service_single(const struct service *service) {
    return service->count <= 1;
}
/* Returns the index by which the slot's claims name it. */
uint64_t claim_index(const struct service *service, const struct slot *slot);
/* Returns the volume or host path on the agent that the service's mount leads to, or NULL. */
const struct volume *volume_mounted_on(const struct state *state, const struct service *service,
                                       const struct spec_mount *mount, const struct agent *agent);
/* Returns a service of another file that writes the volume, or NULL. */
const struct service *volume_foreign_writer(const struct state *state, const struct volume *volume, const char *source);

enum obstacle_kind {
    OBSTACLE_NONE,
    OBSTACLE_UNREPORTED,     /* the agent has not reported its volumes, or its program cannot */
    OBSTACLE_EPHEMERAL,      /* the agent is, and would become a home */
    OBSTACLE_PHASE,          /* its `volume` is not KEPT */
    OBSTACLE_HELD,           /* its `volume` is being restored, or was left incomplete by a restore */
    OBSTACLE_PERSISTENT,     /* its `volume` is a framework's */
    OBSTACLE_ARRIVING,       /* `volume` is being moved to it */
    OBSTACLE_UNSEALED,       /* `volume` is the old directory of a move, and could still launch */
    OBSTACLE_QUOTA,          /* the role has as many volumes as it may */
    OBSTACLE_SECONDARY,      /* it has the secondary of `volume` */
    OBSTACLE_UNCONFIRMED,    /* both sides of its `volume` have still to report after a restore */
    OBSTACLE_DISK_LIMIT,     /* the sizes of replicated volumes would pass the role's limit */
    OBSTACLE_REPLICATED_MAX, /* the cluster has as many replicated volumes as it may */
    OBSTACLE_LIMIT           /* there is no space for another record */
};

struct obstacle {
    enum obstacle_kind kind;
    const struct volume *volume;
};

/* Returns the volume of this name that is being moved to the agent, or NULL. */
const struct volume *volume_arriving_at(const struct state *state, const char *role, const char *name,
                                        const struct agent *agent);
/* Says why the volumes of the version keep its copies from this agent, wherever their home is. */
struct obstacle volumes_obstacle(const struct state *state, const struct version *version, const struct agent *agent);
/* Returns an earlier task of the slot that may still write on the agent, also one that counts as lost; or NULL.
 * Between a one-off job and any other writer of its volumes, it returns the other one's task. */
const struct task *slot_earlier_writer(const struct state *state, const struct slot *slot, const struct agent *agent);
/* Whether the slot's next copy may start on the agent, by all of the above. */
bool slot_may_start_at(const struct state *state, const struct slot *slot, const struct agent *agent);
/* Whether the slot may start on the agent although that is drained: a move has stopped it, has failed, and has left its
 * volume there. A drain with a deadline allows nothing. */
bool slot_returns_to_drained(const struct state *state, const struct slot *slot, const struct agent *agent);

/* Whether the slot's old copy must have ended before the new one starts, because of what they write. */
bool slot_writes_alone(const struct state *state, const struct slot *slot);
/* Whether one of the version's volumes is being moved away from the task's machine, or has become replicated or plain
 * since its launch. The task may be NULL. */
bool task_volume_moves(const struct state *state, const struct task *task, uint64_t version);
/* Whether the task mounts a directory that no slot will find again, because it was abandoned while the task was
 * starting or unreachable. */
bool task_volume_abandoned(const struct state *state, const struct task *task, const struct version *version);
/* Whether the agent has a volume that the version mounts. */
bool agent_has_volume_of(const struct state *state, const struct agent *agent, const struct version *version);
/* Takes out of `free_now` what the slots need that have their home on the agent and are between two copies. */
void pinned_slots_subtract(const struct state *state, const struct agent *agent, struct resources *free_now);

#endif
