/* SPDX-License-Identifier: Apache-2.0
 * What the leader proposes for a replicated volume, and what it orders of its sides. Pure.
 *
 * It all follows from the state and from the agents' last reports, so a new leader goes on where the old one was. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_REPLICA_PLAN_H
#define CONCLAVE_SCHEDULER_PLANNER_REPLICA_PLAN_H

#include "scheduler/state/volumes/replicas.h"

struct agent_sides {      /* what the leader knows of one agent */
    bool reported;        /* it has a link, and has sent its list on that */
    uint64_t unheard_ms;  /* for so long no master has heard it; 0 while it has a link */
    bool timed_out;       /* it has stopped responding, rather than closed its link */
    bool machine_suspect; /* its kernel has not answered any master for several seconds either */
    uint64_t steady_ms;   /* since its list has last changed */
    const struct replica_report *reports;
    size_t count;
    const uint8_t *discarded; /* the mark of an unknown replica that an operator has removed, or NULL */
    uint64_t room;            /* bytes of its disk that sides may still take */
    uint32_t address;         /* by which other agents reach it; 0: none is known */
};

static inline bool side_is_discarded(const struct agent_sides *sides, size_t i) {
    return sides->discarded && uuid_same(sides->discarded, sides->reports[i].view.mark);
}

/* The highest heartbeat that the leader has seen from each side of a volume. It starts as zeros in each term. */
struct replica_witnesses {
    struct {
        uint8_t agent[16];
        struct replica_stamp stamp;
    } primary, secondary;
    /* The position in the orders of this epoch. It stays the same, because agents write each change to disk. */
    uint64_t ordered_epoch;
    struct timeline_position ordered_at;
    /* The agent on which a secondary has failed, and until when the volume's group must not send it back there. */
    uint32_t avoided_agent;
    uint64_t avoided_until_ms;
    uint64_t drained_until_ms; /* until which a drained secondary stays while the volume's service starts; 0: not set */
};

struct mount_groups;

struct replica_scene {
    const struct state *state;
    uint64_t cluster_ms;
    bool all_reported; /* every agent has that can */
    bool rolled_back;  /* an agent has recently shown that the masters lost log entries */
    struct agent_sides (*sides_of)(void *ctx, const struct agent *agent);
    struct replica_witnesses *(*witnesses_of)(void *ctx, const struct volume *volume);
    void *ctx;
    const struct mount_groups *groups; /* for replica_plan_routine; NULL: only companions stay together */
};

struct replica_plan { /* must not be copied */
    Conclave__Log__ReplicaStep step;
    bool hands_over; /* instead of the step, a VolumeMove to the secondary is due */
    char why[VOLUME_FAILURE_MAX + 1];
};

/* Finds what an agent waits for. Returns false if there is nothing. It is cheap unless a failover is due. */
bool replica_plan_urgent(const struct replica_scene *scene, const struct volume *volume, struct replica_plan *ret);
/* Finds what can wait for a second. `cursor` is the agent at which the last search for a secondary has ended. */
bool replica_plan_routine(const struct replica_scene *scene, const struct volume *volume, uint32_t *cursor,
                          struct replica_plan *ret);

/* These return why an operator's request cannot work, by the latest reports, or NULL. */
const char *replica_choice_refusal(const struct replica_scene *scene, const struct volume *volume,
                                   enum replica_choice choice);
const char *replica_repair_refusal(const struct replica_scene *scene, const struct volume *volume);

/* Writes the orders for the agent, at most one for each name, and returns their number. */
size_t replica_orders_make(const struct replica_scene *scene, const struct agent *agent,
                           struct replica_order ret[2 * AGENT_REPLICAS_MAX]);
/* Returns why the volume's move can never finish, or NULL. */
const char *replica_move_obstacle(const struct replica_scene *scene, const struct volume *v);

#endif
