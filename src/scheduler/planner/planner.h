/* SPDX-License-Identifier: Apache-2.0
 * The planner proposes what is due for services and jobs: steps, launches and runs. Pure: it reads the state, reserves
 * resources in the book of offers, and asks its caller for the rest.
 *
 * It goes over all services in passes, and a pass in pieces of a few milliseconds. A service is left alone while one of
 * its commands is under way. Nothing that the planner remembers has to outlive the leader's term.
 *
 *   planner.c      passes, and what each service needs
 *   machines.c     chooses a machine for each copy
 *   placement.c    says whether a copy fits a machine
 *   copy_launch.c  makes the ACCEPT
 *   job_clock.c    makes the JobRun */
#ifndef CONCLAVE_SCHEDULER_PLANNER_PLANNER_H
#define CONCLAVE_SCHEDULER_PLANNER_PLANNER_H

#include "scheduler/allocator/offer_book.h"
#include "scheduler/state/command.h"
#include "scheduler/state/services.h"
#include "services/zone.h"

#define PLANNER_UNDER_WAY_MAX 1000  /* commands; then it waits for their outcomes */
#define PLANNER_PATIENCE_MS   1000  /* a copy waits so long before offers are rescinded, or its old copy makes room */
#define PLANNER_RETURN_MS     15000 /* an agent that was silent has so long to report a new copy as healthy */

struct planner; /* opaque */

struct planner_ticket { /* stands for a command that is under way */
    uint64_t service;
    uint64_t offer; /* that reserves the resources of a launch */
    uint32_t agent; /* 0: it is no launch */
};

struct planner_view {
    const struct state *state;
    struct offer_book *book;
    uint64_t cluster_ms, mono_ms, wall_s;
    bool clock_agreed;    /* the wall clock agrees with the other masters'; otherwise no cron entry starts a run */
    bool agents_return;   /* agents are still reconnecting: copies wait, or the first agent would get them all */
    bool volumes_unknown; /* an agent has still to report its volumes, so no slot claims one */
    void *ctx;
    bool (*linked)(void *ctx, uint32_t agent);     /* it has a link, so it would tell of its tasks */
    uint32_t (*places)(void *ctx, uint32_t agent); /* tasks that it can hold; 0: it can start none now */
    void (*rescind)(void *ctx, uint32_t agent);    /* ends the offers that frameworks hold of it */
    bool (*zone)(void *ctx, const char *name, const struct zone **ret);
    /* Returns 0 if the command is under way. planner_settle must then follow, after planner_run has returned. */
    int (*propose)(void *ctx, const struct command *command, struct planner_ticket ticket);
};

struct planner *planner_new(void); /* never NULL */
void planner_free(struct planner *planner);

/* Does one piece of work. True: the pass is not over, and another piece should follow soon. */
bool planner_run(struct planner *planner, const struct planner_view *view);
/* A command was applied with this outcome, or dropped (NULL). */
void planner_settle(struct planner *planner, struct offer_book *book, struct planner_ticket ticket,
                    const struct outcome *outcome, uint64_t mono_ms);

#endif
