/* SPDX-License-Identifier: Apache-2.0
 * Says whether a copy of a service fits a machine, and if not, why. Pure.
 *
 * The planner and `conclave why` both ask here. So the two cannot disagree, and no reason has to be stored. The pool
 * chooses among the machines that fit. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PLACEMENT_H
#define CONCLAVE_SCHEDULER_PLANNER_PLACEMENT_H

#include "scheduler/state/volumes/homes.h"

enum misfit {
    MISFIT_NONE,
    MISFIT_UNREACHABLE, /* or given up */
    MISFIT_CONSTRAINT,  /* `what` is the constraint */
    MISFIT_TOO_SMALL,   /* even if it were empty; `what` is the resource */
    MISFIT_DRAINED,
    MISFIT_PER_MACHINE, /* it has as many copies as one machine may have */
    MISFIT_FULL,        /* other tasks use it; `what` is the resource */
    MISFIT_NOT_READY,   /* the agent has no link to the leader, or says that it can start nothing */
    MISFIT_TOO_OLD,     /* its agent lacks a capability, or has not reported it yet */
    MISFIT_EPHEMERAL,   /* it must not become a volume's home */
    MISFIT_VOLUME,      /* volumes_obstacle says more; `what` is the volume */
    MISFIT_NO_ADDRESS,  /* its blocks are full, and network_pool has no other */
    MISFIT_UNENCRYPTED, /* the traffic of a copy there could not be encrypted; `what` says why */
    MISFIT_NO_HOST,     /* no copy of `what` runs there, in whose network it is to run */
    MISFIT_PORT_IN_USE, /* a copy of `what` has one of its local ports there */
    MISFIT_RESERVED,    /* it would fit but for reservations; `what` is the resource */
    MISFIT_GROUP,       /* the other copies keep it away (groups.h); `what` is the rule. Only readers say this */
    MISFIT_SHUT_DOWN,   /* how readers explain MISFIT_UNREACHABLE and MISFIT_NOT_READY, if that is the cause */
    MISFIT_DOWN,        /* for maintenance */
    MISFIT_VACATING,    /* its maintenance is near, which bars only batches without a time limit */
    MISFIT_WINDOW,      /* its maintenance begins before the time limit of a batch's task would end */
    MISFIT_REMOTE,      /* it lies in another region than the masters, and the service asks for none */
    MISFIT_DRAINING,    /* how readers call MISFIT_DRAINED while tasks still run there */
    MISFIT_NO_DRBD,     /* how readers call MISFIT_TOO_OLD if the agent lacks only DRBD; `what` is the same */
    MISFIT_SECONDARY,   /* how readers call MISFIT_VOLUME if the agent has the secondary of `what` */
    MISFIT_NO_REPLICA,  /* or if a limit forbids replicating it; `what` is the limit */
    MISFIT_DISK,        /* its disk has no space for the new volumes (volume_space.h); placement_judge never says it */
    MISFIT_KEPT,        /* what is free is the room of other slots. Only readers say this and the next */
    MISFIT_HELD,        /* for a large task of another leaf */
    MISFIT_ELSEWHERE    /* the slot's home is another machine; `what` is the volume. placement_judge never says it */
};

struct placement {
    enum misfit misfit;
    const char *what; /* borrowed from the version; NULL where the misfit has none */
};

/* The `what` of MISFIT_TOO_OLD for an agent that cannot replicate volumes. Compare it by address. */
extern const char ABILITY_REPLICATE[];

/* `ready` is what only the leader knows about the agent; other masters say true. `leaving` is a copy on this agent
 * that would make room, or NULL. */
struct placement placement_judge(const struct state *state, const struct version *version, const struct agent *agent,
                                 bool ready, const struct task *leaving);
/* The same for one slot, which may return to a drained agent. */
struct placement placement_of_slot(const struct state *state, const struct slot *slot, const struct agent *agent,
                                   bool ready, const struct task *leaving);

/* Two parts of that judgement, for the pool, which judges resources itself. Returns the first constraint that the agent
 * does not meet, or NULL. */
const char *placement_unmet(const struct version *version, const struct agent *agent);
const char *placement_spec_unmet(const Conclave__Services__Spec *spec, const struct agent *agent);
/* Judges what the service has on the agent: its volumes, and its copies with `more` besides. */
struct placement placement_beside(const struct state *state, const struct version *version, const struct agent *agent,
                                  int more);

/* For struct demand_terms. What spec_read gives a task that states neither processors nor memory is only a guess. */
bool placement_states_size(const struct policy *policy);
uint64_t placement_constraints_hash(const Conclave__Services__Spec *spec);

struct batch;
/* As placement_judge, for one task of a batch that would start at `wall_ms`. */
struct placement placement_of_batch(const struct state *state, const struct batch *batch, const struct agent *agent,
                                    bool ready, uint64_t wall_ms);
/* The part of it that judges maintenance, region and capabilities. It is the same for batches with equal traits and
 * time limits. A later time never makes a machine fit. */
struct placement placement_batch_beside(const struct state *state, const struct batch *batch, const struct agent *agent,
                                        uint64_t wall_ms);
uint64_t placement_batch_traits(const struct batch *batch);

/* Returns the slot's home, as sharing.h has it. Below feature level 2 the state has none, so this is the machine of the
 * slot's last task, as long as that could ever take the version. `volume` is NULL then. */
struct home placement_home(const struct state *state, const struct slot *slot);
/* Judges the machine of HOME_AT for the slot's next copy, when its old one has gone. */
struct placement placement_at_home(const struct state *state, const struct slot *slot, const struct home *home,
                                   bool ready);
/* Judges an agent that does not have the version's volumes yet, so nothing that depends on them is judged. */
struct placement placement_without_volumes(const struct state *state, const struct version *version,
                                           const struct agent *agent);
/* Judges the agent as the next home of a volume and its companions. *ret_service is who would not fit, or NULL. */
struct placement placement_of_volume(const struct state *state, const struct volume *volume, const struct agent *agent,
                                     bool ready, const struct service **ret_service);
/* The same, assuming that the agent's directories with the names of those volumes are removed first. */
struct placement placement_of_volume_once_cleared(const struct state *state, const struct volume *volume,
                                                  const struct agent *agent, bool ready,
                                                  const struct service **ret_service);
/* The same for a machine that has, or is to get, the secondary of a replicated volume. A drain is no obstacle, and only
 * this volume's writers are judged. `ret_service` may be NULL. */
struct placement placement_of_standby(const struct state *state, const struct volume *volume, const struct agent *agent,
                                      const struct service **ret_service);

/* If the slot's copy would be replaced only because the maintenance of its machine is near, returns when that begins.
 * Otherwise 0. */
uint64_t placement_flees(const struct state *state, const struct slot *slot);
/* Whether such a copy gains by moving to the agent. Each move then leads to a later window, so the moves end. */
bool placement_shelters(const struct agent *agent, uint64_t flees_ms);

/* Whether the agent was unreachable together with the copy's machine, and has been back for less than agent_timeout_ms.
 * It does not replace the copy then, because that machine is likely to return too. */
bool placement_awaits_return(const struct state *state, const struct task *unreachable, const struct agent *agent,
                             uint64_t cluster_ms);

#endif
