/* SPDX-License-Identifier: Apache-2.0
 * A machine is what the pool knows of one agent. An event only marks it as stale, and its free resources are then
 * derived anew from the state. So no running sum is kept that could drift.
 *
 * A master that has no link to an agent keeps only its part of the cluster's total, and its slot reservations. */
#ifndef CONCLAVE_SCHEDULER_POOL_MACHINES_H
#define CONCLAVE_SCHEDULER_POOL_MACHINES_H

#include "scheduler/pool/allocations.h"
#include "scheduler/pool/backfill.h"
#include "scheduler/pool/demands.h"
#include "scheduler/pool/filters.h"
#include "scheduler/pool/index.h"
#include "scheduler/pool/preemptibles.h"
#include "scheduler/pool/role_machines.h"
#include "scheduler/pool/serve.h"
#include "scheduler/pool/slot_reservations.h"

enum machine_state {
    MACHINE_DISCONNECTED, /* Its agent is not active, has no link, or can start nothing now. */
    MACHINE_DRAINING,     /* It takes only the copies that are pinned to it. */
    MACHINE_SCHEDULABLE
};

enum offerable { /* For whom enough is free to be worth an offer. */
                 OFFERABLE_TO_NONE,
                 OFFERABLE_TO_ROLES, /* only for the roles that have reservations on it */
                 OFFERABLE_TO_ALL
};

struct machine {
    /* Every part may read these, and only machine_refresh.c writes them. */
    uint32_t number; /* of its agent */
    enum machine_state state;
    enum offerable offerable;
    struct resources_size total;
    /* These are empty unless it is schedulable. */
    struct resources free;            /* the unreserved resources that no task uses, after all deductions */
    struct resources reserved;        /* the same for the resources that are reserved for a role */
    uint64_t reserved_roles;          /* resources_roles_mask of its stock */
    struct resources_size size;       /* of `free` */
    struct resources_size obtainable; /* of `free`, `reserved` and the offers that could be rescinded */

    /* Each of these belongs to the part that defines its type. */
    struct machine_index index;
    struct machine_serving serving;
    struct machine_allocations allocations;
    struct machine_filters filters;
    struct machine_role_list role_list;
    struct machine_demands demands;
    struct machine_load load;
    struct machine_slots slot_reservations;
    struct machine_reservation reservation;
    struct machine_preemptibles preemptibles;
    struct machine_nominations nominations;
    struct machine_backfill backfill;

    /* private */
    uint64_t judged_registration;   /* agent.registered, for which the cached results of constraints are valid */
    struct resources counted_total; /* its part of the cluster's total */
    bool counted_as_drained;        /* That also counts in the total of the drained machines. */
    bool in_ledger;                 /* `free` counts as free in the ledger. */
    struct queue in_stale_machines;
};

struct machine_table {          /* private */
    struct slab_table by_agent; /* struct machine */
    struct queue stale_machines;
    bool loading; /* The agents after `loaded` have no machine yet. */
    uint32_t loaded;
    struct bits connected, offerable_agents;
    struct resources cluster_total, drained_total;
    ledger_sum offerable_milli[AXES];
};

static inline bool machine_is_connected(const struct machine *m) {
    return m->state != MACHINE_DISCONNECTED;
}

static inline bool machine_is_schedulable(const struct machine *m) {
    return m->state == MACHINE_SCHEDULABLE;
}

static inline bool machine_is_offerable(const struct machine *m) {
    return m->offerable != OFFERABLE_TO_NONE;
}

static inline bool machine_is_offerable_to_all(const struct machine *m) {
    return m->offerable == OFFERABLE_TO_ALL;
}

/* Whether m->free counts as free in the ledger. */
static inline bool machine_counts_as_free(const struct machine *m) {
    return m->in_ledger;
}

/* Whether some agents of the state have no machine yet. */
static inline bool machines_loading(const struct machine_table *all) {
    return all->loading;
}

/* Whether machines_refresh has something to do. */
static inline bool machines_due(const struct machine_table *all) {
    return all->loading || !queue_empty(&all->stale_machines);
}

static inline const struct bits *machines_connected(const struct machine_table *all) {
    return &all->connected;
}

static inline const struct bits *machines_offerable(const struct machine_table *all) {
    return &all->offerable_agents;
}

/* Returns, for each axis, the sum of what is free on the machines that are offerable to all. */
static inline const ledger_sum *machines_offerable_milli(const struct machine_table *all) {
    return all->offerable_milli;
}

/* Returns the resources of all active agents. */
static inline const struct resources *machines_total(const struct machine_table *all) {
    return &all->cluster_total;
}

/* Returns the part of that total which is on drained agents. */
static inline const struct resources *machines_drained(const struct machine_table *all) {
    return &all->drained_total;
}

void machines_init(struct pool *pool);
void machines_done(struct pool *pool);
/* Drops all machines. machines_refresh then loads them anew from the state. */
void machines_forget(struct pool *pool);

struct machine *machine_get(const struct pool *pool, uint64_t agent); /* NULL if there is none */
struct machine *machine_make(struct pool *pool, uint32_t agent);      /* never NULL */
/* Returns the machine with this number or the next higher one, or NULL. */
struct machine *machine_from(const struct pool *pool, uint64_t agent);
/* Returns NULL if the state has forgotten the agent. */
const struct agent *machine_agent(const struct pool *pool, const struct machine *m);
/* Returns how many more tasks the agent can hold, without regard to nominations. */
int64_t machine_tasks_left(const struct pool *pool, const struct machine *m);

void machine_invalidate(struct pool *pool, struct machine *m);
/* Derives the machine anew if it is stale. */
void machine_refresh(struct pool *pool, struct machine *m);
/* Does that for all stale machines, as far as the work goes, and drops those that have no agent any more. */
void machines_refresh(struct pool *pool);

/* Says what has to be deducted from the resources that the state shows as unused. */
struct deductions {
    const struct demand *demand; /* The result is what this demand could take; or, for NULL, what anybody could. */
    bool with_offers;            /* Offers that could be rescinded are not deducted. */
    enum {
        NOMINATIONS_ALL,
        NOMINATIONS_NONE,
        NOMINATIONS_EVICTING,   /* those for which victims were evicted */
        NOMINATIONS_UNYIELDING, /* those that do not yield to the preemptor that is being tried */
        NOMINATIONS_BEFORE,     /* those that are older than `nomination` */
        NOMINATIONS_BESIDE      /* all but `nomination` */
    } nominations;
    const struct nomination *nomination;
};
/* Takes allocations, slot reservations and nominations out of `ret`, which has what the state shows as unused. */
void deductions_apply(const struct pool *pool, const struct machine *m, const struct deductions *deductions,
                      struct resources *ret);
/* Computes what the demand could take of the machine; or, for NULL, what all roles could. `ret` is initialised. */
void machine_available(const struct pool *pool, const struct machine *m, const struct demand *demand, bool with_offers,
                       struct resources *ret);

#endif
