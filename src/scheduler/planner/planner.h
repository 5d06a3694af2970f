/* SPDX-License-Identifier: Apache-2.0
 * The planner proposes what is due for services and jobs: steps, launches and runs. It says what is wanted, and the
 * pool says where and when. Pure: it reads the state, and asks its owner for the rest.
 *
 * It looks only at the slots that a command has changed, or whose time has come. Nothing that it remembers has to
 * outlive the leader's term, because a new leader looks at every slot once.
 *
 *   planner.c      follows the state, and knows which services and slots are due
 *   visit.c        what one service needs
 *   reminders.c    when a service or a slot is visited next
 *   wants.c        slots that wait for a machine: their demands in the pool, and their launches
 *   surplus.c      copies that were scaled away, and serve until the remaining ones do
 *   waits/drain_wait.c  draining copies to which some machine still routes
 *   waits/push_wait.c   deployments that arrive before their pushed image
 *   pull_first.c   images that are pulled before a running copy is stopped
 *   standby_images.c  images on the machines that would take over a copy
 *   sequence.c     the order of a stack at a cold start, and when it ends
 *   stranded.c     room for a copy that has failed over, or a failback
 *   precedence.c   constrained services are placed first
 *   room_requests.c    stateless copies make room for them
 *   volume_affinity.c  the new local volumes of a stack prefer one machine
 *   slot_reservations.c        the room that a slot keeps between two copies
 *   suspicion.c    the rule for a machine on which work fails that succeeds elsewhere; batches have it too
 *   suspects.c     such machines of each service and job
 *   zone_spread.c  counts the copies of each service by zone
 *   placement.c    says whether a copy fits a machine
 *   copy_launch.c  makes the ACCEPT
 *   job_clock.c    makes the JobRun */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PLANNER_H
#define CONCLAVE_SCHEDULER_PLANNER_PLANNER_H

#include "scheduler/planner/prepulls.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/pool/pool.h"
#include "scheduler/state/command.h"
#include "scheduler/state/services/services.h"
#include "services/spec/zone.h"

#define PLANNER_COMMAND_BYTES 2048  /* of a launch count as one command, so large copies cannot fill the log's queue */
#define PLANNER_UNDER_WAY_MAX 1000  /* commands; then it waits for their outcomes */
#define PLANNER_PATIENCE_MS   1000  /* a new copy waits so long for a machine before its old copy makes room */
#define PLANNER_RETURN_MS     15000 /* an agent that was silent has so long to report a new copy as healthy */

struct planner; /* opaque */

struct planner_ticket { /* stands for a command that is under way */
    uint64_t service;
    uint64_t slot;  /* 0: it is no launch */
    uint64_t offer; /* that reserves the resources of a launch */
    bool claims;    /* it gives a slot its volumes */
    uint32_t extra; /* a large launch counts as this many additional commands toward PLANNER_UNDER_WAY_MAX */
};

struct planner_view {
    const struct state *state;
    struct pool *pool;
    struct prepulls *prepulls; /* NULL: no step waits for an image */
    void *ctx;
    bool (*linked)(void *ctx, uint32_t agent);                   /* it has a link, so it would tell of its tasks */
    bool (*heard)(void *ctx, uint32_t agent, uint64_t since_ms); /* its link has shown life since that mono_ms */
    uint32_t (*places)(void *ctx, uint32_t agent);               /* as in struct pool_view */
    struct free_space space;                                     /* of the machines' disks */
    bool (*relieves)(void *ctx, const struct task *copy);        /* agents_relieved_by; may be NULL */
    uint64_t (*route_mark)(void *ctx);                           /* agents_route_mark; NULL with the next one */
    bool (*routes_applied)(void *ctx, const struct version *version, uint64_t mark); /* agents_routes_applied */
    bool (*zone)(void *ctx, const char *name, const struct zone **ret);
    bool (*opens)(void *ctx, const struct version *version); /* the leader has the keys of its secrets */
    /* Returns 0 if the command is under way. It is applied, and planner_settle follows, when planner_run or pool_run
     * has returned. */
    int (*propose)(void *ctx, const struct command *command, struct planner_ticket ticket);
};

struct planner_now {
    uint64_t cluster_ms, mono_ms, wall_s;
    bool clock_agreed;    /* the wall clock agrees with the other masters'; otherwise no cron entry starts a run */
    bool agents_return;   /* agents are still reconnecting: copies wait, or the first agent would get them all */
    bool volumes_unknown; /* an agent has still to report its volumes, so no slot claims one */
    bool volumes_lost;    /* the state may have lost volumes of an absent agent, so no slot creates an empty one */
};

struct planner *planner_new(const struct planner_view *view); /* never NULL */
void planner_free(struct planner *planner);                   /* before its pool */

/* Call these two on every master, after pool_follow and pool_state_replaced. Followers keep the rooms. */
void planner_follow(struct planner *planner);
void planner_state_replaced(struct planner *planner);
/* A term begins, or it ends; that comes before pool_term_ended. The tickets of a term are not settled after it. */
void planner_lead(struct planner *planner, bool leads);

/* Sets the times and the conditions for the calls that follow, also those of the pool. */
void planner_time(struct planner *planner, const struct planner_now *now);
bool planner_busy(const struct planner *planner);
/* Does one piece of work. */
void planner_run(struct planner *planner);
/* A command was applied with this outcome, or dropped (NULL). */
void planner_settle(struct planner *planner, struct planner_ticket ticket, const struct outcome *outcome);

/* Sets whether the service's next version starts without a port wait (port_wait.h). It lasts until the term ends. */
void planner_port_wait_exempt(struct planner *planner, const char *service, bool exempt);

/* Has all slots of the next service looked at as if they had changed. Returns how many these are. */
uint32_t planner_audit(struct planner *planner);
/* Looks at every slot. 0, or ERR_CORRUPT with one that is forgotten (invariant planner_misses_nothing). */
int planner_check(const struct planner *planner, struct err *err);

struct suspect { /* borrowed until the next command */
    const struct agent *agent;
    const struct service *service;
    uint32_t failures; /* in a row */
    bool is_trusted;   /* the service's author controls the hosts anyway (services/spec/authority.h) */
};
/* Lists machines on which a service or job keeps failing at once, while it succeeds elsewhere. Returns how many. */
size_t planner_suspects(const struct planner *planner, struct suspect *ret, size_t max);

struct avoided {
    uint64_t job;
    uint32_t agent;
};
/* Lists, by the number of the job, the machines that its next run would keep away from. Returns how many. */
size_t planner_avoided(const struct planner *planner, struct avoided *ret, size_t max);

#endif
