/* SPDX-License-Identifier: Apache-2.0
 * The inside of the demands of demand.h. A new demand searches the index, and takes what nobody else has wanted. If it
 * fits nowhere it is unschedulable, and is tried only on machines that change, when its leaf has the turn. */
#ifndef CONCLAVE_SCHEDULER_POOL_DEMANDS_H
#define CONCLAVE_SCHEDULER_POOL_DEMANDS_H

#include "scheduler/pool/batch_order.h"
#include "scheduler/pool/demand.h"
#include "scheduler/pool/gangs.h"
#include "scheduler/pool/packing.h"
#include "scheduler/pool/requests.h"

struct demand {
    /* Every part may read these. Most come from struct demand_terms. */
    struct pool *pool;
    struct shape *shape;
    const struct demand_callbacks *callbacks;
    uint32_t (*prepare)(void *ctx);
    void *ctx;
    struct machine *preferred; /* or NULL */
    uint32_t hint;
    uint64_t slot, service;
    bool packed, pinned, fails_over;
    enum headroom_mode headroom_mode;
    struct batch_demand batch;
    struct pending_request request; /* has the count */

    /* Each of these belongs to the part that defines its type. */
    struct demand_packing packing;
    struct demand_order order;
    struct demand_gang gang;

    /* private */
    struct timer retry;
    uint64_t waiting_since_ms; /* for the answers to offers that are in its way; 0 if it waits for none */
    struct queue in_shape, in_searching, in_preferring;
};

/* The pool's own form of demand_unschedulable, for the parts that demands.c calls. */
static inline bool demand_found_no_machine(const struct demand *demand) {
    return demand->request.count > request_nominated_tasks(&demand->request.nominations) &&
           queue_empty(&demand->in_searching) && !timer_is_set(&demand->retry);
}

struct machine_demands {             /* private */
    struct queue preferring_demands; /* those that are pending */
    uint32_t preference_count;       /* all demands that point to the machine */
};

struct shape_demands {            /* private */
    struct queue pending_demands; /* the one with the next turn first */
    struct queue in_leaf;
};

struct leaf_demands {            /* private */
    struct queue pending_shapes; /* the one with the next turn first */
    struct queue searching;      /* the demands that have to search the index */
    struct queue in_searching_leaves;
};

struct demands { /* private */
    struct queue searching_leaves;
    uint64_t copy_count, batch_count;
};

/* Returns NULL for the request of a client. */
static inline struct demand *demand_of(const struct pending_request *request) {
    return request->leaf->kind == NODE_SERVICES ? QUEUE_ENTRY(request, struct demand, request) : NULL;
}

static inline bool demand_is_searching(const struct demand *demand) {
    return !queue_empty(&demand->in_searching);
}

static inline void machine_demands_init(struct machine_demands *on) {
    queue_init(&on->preferring_demands);
}

static inline void shape_demands_init(struct shape_demands *on) {
    queue_init(&on->pending_demands);
    queue_init(&on->in_leaf);
}

static inline void leaf_demands_init(struct leaf_demands *on) {
    queue_init(&on->pending_shapes);
    queue_init(&on->searching);
    queue_init(&on->in_searching_leaves);
}

/* Whether any demand prefers the machine, pending or not. */
static inline bool machine_is_preferred(const struct machine_demands *on) {
    return on->preference_count > 0;
}

/* Walks the pending demands that prefer a machine. NULL begins, and NULL is the end. */
static inline struct demand *demand_preferring(const struct machine_demands *list, const struct demand *after) {
    const struct queue *next = after ? after->in_preferring.next : list->preferring_demands.next;
    return next != &list->preferring_demands ? QUEUE_ENTRY(next, struct demand, in_preferring) : NULL;
}

/* Walks the pending demands of a shape in the same way. */
static inline struct demand *demand_of_shape(const struct shape_demands *list, const struct demand *after) {
    const struct queue *next = after ? after->in_shape.next : list->pending_demands.next;
    return next != &list->pending_demands ? QUEUE_ENTRY(next, struct demand, in_shape) : NULL;
}

/* Walks the pending shapes of a leaf, for shape_of_leaf. */
static inline struct shape_demands *pending_shape_after(const struct leaf_demands *list,
                                                        const struct shape_demands *after) {
    const struct queue *next = after ? after->in_leaf.next : list->pending_shapes.next;
    return next != &list->pending_shapes ? QUEUE_ENTRY(next, struct shape_demands, in_leaf) : NULL;
}

/* Returns how many copies of services and jobs wait. */
static inline uint64_t pending_copies(const struct demands *all) {
    return all->copy_count;
}

/* Returns how many demands of batches have a count above 0. */
static inline uint64_t pending_batch_demands(const struct demands *all) {
    return all->batch_count;
}

static inline bool demands_pending(const struct demands *all) {
    return all->copy_count > 0 || all->batch_count > 0;
}

/* Whether demands_search has something to do. */
static inline bool demands_due(const struct demands *all) {
    return !queue_empty(&all->searching_leaves);
}

void demands_init(struct pool *pool);
/* Lets the demands search that have to, those of the leaf with the lowest share first. */
void demands_search(struct pool *pool);
/* Calls demand_retry at that time. */
void demand_retry_at(struct demand *demand, uint64_t due_ms);
/* Places one copy on the best machine. `seed` and `at_once` are as in struct packing_terms. ANSWER_NO means that the
 * demand goes on waiting. */
enum answer demand_place(struct pool *pool, struct demand *demand, struct machine *seed, bool at_once);
/* Calls `grant`, which starts one copy with its part of `free_now`. */
enum answer demand_grant(struct pool *pool, struct demand *demand, struct machine *m, const struct resources *free_now);

#endif
