/* SPDX-License-Identifier: Apache-2.0
 * Says how a service or a job is doing, in one word and one sentence. None of it is stored. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_DIAGNOSIS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_DIAGNOSIS_H

#include "scheduler/reader/services/avoidance.h"
#include "scheduler/reader/misfits.h"
#include "wire/health/services.h"

/* Machines that one answer may judge. Beyond them a waiting service only points to `conclave why`. */
#define DIAGNOSIS_BUDGET 500000

struct diagnosis { /* borrows from the view */
    const struct service *service;
    const char *status;            /* as Service in catalog.proto lists them */
    struct service_facts facts;    /* Copies are counted only with `view->needs`. */
    struct service_health health;  /* the verdict on those facts */
    const struct service *missing; /* a dependency that is down; NULL: none */
    bool stuck;                    /* its update or rollback has no end in sight */
    bool waits;                    /* a copy or run cannot start, whatever the status calls that */
    bool unbalanced;               /* conclave rebalance would move a copy */
    bool failover_ready;           /* it has x-failover, and would recover from the loss of any one machine */
    struct buf reason;             /* empty: there is nothing to say */
    const char *reason_code;       /* of its first part (base/reason_codes.h); NULL if it is empty */
    const struct task *witness;    /* whose output explains the reason; NULL: none */
    const struct version *failed;  /* of the last update; NULL: it has not failed */
    uint32_t count;                /* copies that are wanted: of a global service, one for each of its machines */
    uint32_t running, ready, unhealthy, updated;
    uint32_t unconfirmed; /* of `running`: on a silent or stalled agent */
    uint32_t unreachable; /* slots without a running copy whose copy is unreachable */
    struct avoidance avoidance;
    struct buf port_problem; /* these two are as in catalog.proto */
    bool port_pending;
    struct misfits *misfits; /* NULL unless a copy finds no machine */
};

/* Takes the machines that it judges from *budget. */
void diagnose(const struct view *view, const struct service *service, int64_t *budget, struct diagnosis *ret);
void diagnosis_done(struct diagnosis *d);

/* Returns how many copies of this version have no slot yet. The planner makes none while others wait for room. */
uint32_t copies_without_slot(const struct service *service, uint64_t version);
/* The planner then stops the old copy first, so the new one does not lack a machine. */
bool slot_fits_in_old_place(const struct state *state, const struct slot *slot);
/* Says why the state has no room for another copy of the version, or returns NULL. */
const char *launch_growth_refusal(const struct state *state, const struct version *version);

#endif
