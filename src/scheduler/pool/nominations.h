/* SPDX-License-Identifier: Apache-2.0
 * A nomination promises a request resources on a machine before they are free, like a nominated node in Kubernetes.
 * What is freed there is kept for it, and it counts for the role's limit and guarantee from the start. So nobody else
 * takes what a victim leaves, and nothing is promised twice.
 *
 * Unlike a machine reservation, it keeps no more than its tasks need, and a machine may have many. So all victims have
 * their grace period at the same time. */
#ifndef CONCLAVE_SCHEDULER_POOL_NOMINATIONS_H
#define CONCLAVE_SCHEDULER_POOL_NOMINATIONS_H

#include "scheduler/pool/timers.h"
#include "wire/resources_need.h"

struct deductions;

struct nomination {
    struct pending_request *request;
    struct machine *machine;
    struct resources_need need; /* of all its tasks */
    uint32_t tasks;
    bool evicts;         /* If this is false, a gang waits until tasks end by themselves. */
    bool by_share;       /* Its victims were evicted for the fair share of its role (elastic.h). */
    bool yields;         /* It gives way to the preemptor that is being tried (preemptor_may_use). */
    struct timer review; /* set by preemption.c */
    /* private */
    struct queue in_nominated_machine, in_request_list, in_pool;
};

struct machine_nominations { /* private */
    struct queue on_this_machine;
    uint32_t machine_tasks;
};

struct request_nominations { /* private */
    struct queue of_this_request;
    uint32_t request_tasks;
};

struct nominations { /* private */
    struct queue all_nominations;
    uint64_t nomination_count;
};

static inline void machine_nominations_init(struct machine_nominations *on) {
    queue_init(&on->on_this_machine);
}

static inline void request_nominations_init(struct request_nominations *of) {
    queue_init(&of->of_this_request);
}

static inline uint32_t machine_nominated_tasks(const struct machine_nominations *on) {
    return on->machine_tasks;
}

static inline uint32_t request_nominated_tasks(const struct request_nominations *of) {
    return of->request_tasks;
}

static inline uint64_t nominations_count(const struct nominations *all) {
    return all->nomination_count;
}

/* These three walk nominations, the oldest first. NULL begins, and NULL is the end. */
static inline struct nomination *nomination_on_machine(const struct machine_nominations *list,
                                                       const struct nomination *after) {
    const struct queue *next = after ? after->in_nominated_machine.next : list->on_this_machine.next;
    return next != &list->on_this_machine ? QUEUE_ENTRY(next, struct nomination, in_nominated_machine) : NULL;
}

static inline struct nomination *nomination_of_request(const struct request_nominations *list,
                                                       const struct nomination *after) {
    const struct queue *next = after ? after->in_request_list.next : list->of_this_request.next;
    return next != &list->of_this_request ? QUEUE_ENTRY(next, struct nomination, in_request_list) : NULL;
}

static inline struct nomination *nomination_in_pool(const struct nominations *list, const struct nomination *after) {
    const struct queue *next = after ? after->in_pool.next : list->all_nominations.next;
    return next != &list->all_nominations ? QUEUE_ENTRY(next, struct nomination, in_pool) : NULL;
}

void nominations_init(struct pool *pool);
struct nomination *nomination_new(struct pool *pool, struct pending_request *request, struct machine *m,
                                  const struct resources_need *each, uint32_t tasks);
void nomination_release(struct pool *pool, struct nomination *nomination);
/* Moves it to the front among those of its request. */
void nomination_put_first(struct nomination *nomination);
/* Whether its tasks could start now. `ret`, which is initialised, gets the resources that they may take from. */
bool nomination_is_ready(struct pool *pool, const struct nomination *nomination, struct resources *ret);
/* Releases the newest nominations of the request, until the rest is for at most so many tasks. */
void nominations_trim(struct pool *pool, struct pending_request *request, uint32_t tasks);
/* Makes the ledger as it would be without the nominations of the request, or undoes that. */
void nominations_suppose(struct pool *pool, const struct pending_request *request, bool ended);
/* Takes the machine's nominations out of `from`, as far as `deductions` names them. */
void nominations_subtract(const struct pool *pool, const struct machine *m, const struct deductions *deductions,
                          struct resources *from);

#endif
