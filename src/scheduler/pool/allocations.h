/* SPDX-License-Identifier: Apache-2.0
 * An allocation is resources of one machine that the pool has given out, and that no task of the state uses yet. It is
 * either an offer to a client, or it covers tasks of a service or batch whose launch is in the log. Only resources that
 * are neither used nor allocated are allocated (invariant no_overcommit). */
#ifndef CONCLAVE_SCHEDULER_POOL_ALLOCATIONS_H
#define CONCLAVE_SCHEDULER_POOL_ALLOCATIONS_H

#include "base/map.h"
#include "scheduler/pool/demand.h"
#include "scheduler/pool/role_reservations.h"

struct client;

enum offer_cause {
    OFFER_IN_ORDER,
    OFFER_BEFORE_PREEMPTIBLE, /* The taker goes ahead of preemptible work that it would only evict again. */
    OFFER_AFTER_PREEMPTION    /* Tasks were evicted for it. */
};

struct serve_mode { /* Zero is the usual way to serve a machine. */
    enum resource_scope scope;
    enum offer_cause cause;
};

struct allocation {
    struct offer offer; /* `accepting` is always set for a launch */
    struct machine *machine;
    struct node *leaf; /* NULL if its client has gone */
    uint32_t role;
    struct account *account;
    struct resources_size counted; /* what it adds to the share of its leaf */
    uint64_t service;              /* of a launch; 0 for an offer */
    uint32_t tasks;                /* of a launch */
    uint32_t capped; /* the lines of the ledger, as bits, in which the role's headroom has reduced the offer */
    bool trimmed;    /* offer_trim has reduced it. */
    enum offer_cause cause;
    /* private */
    struct ranked by_number;
    struct queue in_machine, in_client;
};

struct machine_allocations { /* private */
    struct queue allocation_list;
    uint32_t launching;
};

struct client_offers { /* private */
    struct queue offer_list;
};

struct allocations { /* private */
    struct ranking in_number_order;
    struct map number_map; /* Answers use this, because a search of the ranking misses the cache at each level. */
    struct queue orphaned; /* offers whose client has gone */
    uint64_t next_offer;
};

static inline void machine_allocations_init(struct machine_allocations *on) {
    queue_init(&on->allocation_list);
}

static inline bool machine_has_allocations(const struct machine_allocations *on) {
    return !queue_empty(&on->allocation_list);
}

/* Returns how many tasks on the machine have a launch in the log that is not applied yet. */
static inline uint32_t launching_tasks(const struct machine_allocations *on) {
    return on->launching;
}

/* Walks the allocations of a machine, the oldest first. NULL begins, and NULL is the end. */
static inline struct allocation *allocation_on_machine(const struct machine_allocations *list,
                                                       const struct allocation *after) {
    const struct queue *next = after ? after->in_machine.next : list->allocation_list.next;
    return next != &list->allocation_list ? QUEUE_ENTRY(next, struct allocation, in_machine) : NULL;
}

/* Walks all allocations in the same way. */
static inline struct allocation *allocation_in_pool(const struct allocations *all, const struct allocation *after) {
    struct ranked *at = after ? ranked_next(&after->by_number) : ranking_from(&all->in_number_order, 0);
    return at ? RANKED_ENTRY(at, struct allocation, by_number) : NULL;
}

static inline uint64_t allocations_count(const struct allocations *all) {
    return all->in_number_order.count;
}

static inline void client_offers_init(struct client_offers *offers) {
    queue_init(&offers->offer_list);
}

static inline bool client_has_offers(const struct client_offers *offers) {
    return !queue_empty(&offers->offer_list);
}

static inline bool orphaned_offers_due(const struct allocations *all) {
    return !queue_empty(&all->orphaned);
}

void allocations_init(struct pool *pool);
void allocations_done(struct pool *pool);
struct allocation *allocation_of(const struct offer *offer);
void allocation_end(struct pool *pool, struct allocation *allocation);

/* Offers the client what its role may have of these resources. */
struct allocation *offer_make(struct pool *pool, struct client *client, struct machine *m,
                              const struct resources *resources, struct serve_mode mode);
/* Whether the offer must not be rescinded for the demand. That is so if its client is active, and the demand's leaf
 * does not have the lower share. */
bool offer_outranks(const struct allocation *allocation, const struct demand *demand);
void offer_rescind(struct pool *pool, struct allocation *allocation, bool unanswered);
void machine_rescind_offers(struct pool *pool, struct machine *m);

/* The client's role has another index among the roles of its framework. */
void client_offers_set_role(struct client *client, uint32_t index);
/* Ends the offers of a client that goes, with a RESCIND if `tell` is set. An offer that an ACCEPT uses ends when that
 * is applied. If there are very many, the rest is left to orphaned_offers_end. */
void client_offers_end(struct pool *pool, struct client *client, bool tell);
void orphaned_offers_end(struct pool *pool);

#endif
