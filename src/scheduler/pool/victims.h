/* SPDX-License-Identifier: Apache-2.0
 * Chooses the victims on one machine. Terminating tasks count as gone. Then preemptible tasks are chosen in their
 * order, those of other roles first, until the need fits. At last those are reprieved that are not needed.
 *
 * Evictions form no cycle. A guarantee evicts only roles that hold more than their own guarantee, and protects what it
 * starts. A priority evicts only lower priorities of its role. A copy of a service is never evicted. A fair share
 * evicts only elastic tasks, and leaves their role at least the share that its own role reaches. */
#ifndef CONCLAVE_SCHEDULER_POOL_VICTIMS_H
#define CONCLAVE_SCHEDULER_POOL_VICTIMS_H

#include "scheduler/pool/machines.h"

struct preemptor { /* A request, and the rights by which it may evict. */
    const struct pending_request *request;
    const struct account *guarantee; /* By this guarantee it evicts roles that exceed theirs. NULL if it has none. */
    bool by_priority;                /* It evicts the batches of its role that have a lower priority. */
    bool as_service;  /* It evicts preemptible tasks of its own role, and of roles above their fair share. */
    bool by_share;    /* It evicts elastic tasks of roles above their fair share (elastic.h). */
    bool of_backfill; /* It evicts backfilled tasks. */
};

/* Whether a fair share is its only right against other roles. */
static inline bool preemptor_reclaims_share(const struct preemptor *preemptor) {
    return preemptor->by_share && !preemptor->guarantee;
}

/* `amounts` is what the request wants to start. */
struct preemptor preemptor_of(struct pool *pool, struct pending_request *request, const struct resources *amounts);
/* Whether a leaf of services may evict the preemptible tasks of the role. Call fair_shares_renew first. */
bool role_yields_to_service(struct pool *pool, uint32_t role, const struct node *services);
/* Whether the machine has anything that the preemptor could get, in spite of its reservation and its nominations. It
 * also sets nomination.yields there. */
bool preemptor_may_use(struct pool *pool, const struct preemptor *preemptor, struct machine *m);

struct plan { /* for one preemptor on one machine */
    const struct preemptor *preemptor;
    struct deductions deductions;
    const struct resources_need *need;
    uint32_t tasks;
    bool limited;              /* The need must also fit into the limits of the role. */
    const struct task *ending; /* a task on the machine that would end first, or NULL */
    /* results */
    uint32_t victims;
    uint64_t cost;   /* of the victim that is the worst to evict; 0 if there is none */
    uint64_t oldest; /* the lowest task number among the victims */
};

/* Chooses victims so that the need fits when they have gone, and none of them could stay. If it returns true,
 * victims_finish must follow. */
bool victims_choose(struct pool *pool, struct machine *m, struct plan *plan);
/* Evicts the chosen victims, or only forgets the choice. */
void victims_finish(struct pool *pool, struct machine *m, bool evict);
/* Computes what the request could take when the terminating and the chosen tasks have gone; with `all`, also every task
 * that it may evict. Returns how many tasks those are. `ret` is initialised. */
uint32_t victims_available(struct pool *pool, const struct machine *m, const struct plan *plan, bool all,
                           struct resources *ret);

#endif
