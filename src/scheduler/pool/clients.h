/* SPDX-License-Identifier: Apache-2.0
 * As in Mesos' sorter, a client is a subscribed framework in one of its roles. pool.h has its states.
 *
 * The fair order alone would never get past frameworks that run nothing, because they have the lowest share. So only
 * active clients are in the order of the tree. Declining and unresponsive clients wait in a round-robin queue each. */
#ifndef CONCLAVE_SCHEDULER_POOL_CLIENTS_H
#define CONCLAVE_SCHEDULER_POOL_CLIENTS_H

#include "scheduler/pool/allocations.h"
#include "scheduler/pool/filters.h"
#include "scheduler/pool/offer_timeouts.h"
#include "scheduler/pool/requests.h"

enum responsiveness {
    UNTESTED,    /* It has neither answered an offer nor let one time out since it subscribed. */
    RESPONSIVE,  /* Of those two, it has last answered an offer. */
    UNRESPONSIVE /* It has last let an offer time out. */
};

struct subscriber { /* A framework that has a stream. */
    uint32_t number;
    enum responsiveness responsiveness;
    struct last_answer last_answer;   /* belongs to offer_timeouts.c */
    bool ready;                       /* Its stream takes offers. */
    bool devices, revocable, regions; /* the capabilities GPU_RESOURCES, REVOCABLE_RESOURCES and REGION_AWARE */
    uint64_t subscribed;              /* as in its record */
    uint32_t role_count;
    struct client *roles[STATE_ROLES_MAX];
};

struct client {
    /* Every part may read these. */
    struct node node;
    struct subscriber *subscriber;
    uint32_t index; /* among the roles of its framework */
    enum client_state state;
    struct resources largest;       /* of each scalar, the most that one of its tasks has taken */
    struct pending_request request; /* Its count is 1 while the client is active and has named a minimum offer. */

    /* Each of these belongs to the part that defines its type. */
    struct client_offers offers;
    struct client_filters filters;
    struct client_quota quota;
    struct client_preemption preemption;

    /* private */
    bool suppressed, has_declined; /* The state follows from these and from the subscriber. */
    bool next_offer_whole;         /* It has declined a trimmed offer. */
    struct queue in_queue;
    struct resources_size last_task;
    uint64_t launched_ms, offered_ms;
    struct resources_need min_offer, requested; /* from its offer filters, and from a REQUEST */
    struct threshold declined; /* the headroom at which it has last declined a regular offer that was capped */
};

struct clients {                                  /* private */
    struct slab_table subscribers;                /* struct subscriber *, by number of the framework */
    struct queue queues[CLIENT_UNRESPONSIVE + 1]; /* by state, the next client first; active clients need none */
    uint64_t count_by_state[CLIENT_BACKLOGGED + 1];
};

/* Returns NULL if the node is of another kind. */
static inline struct client *client_of(const struct node *leaf) {
    return leaf->kind == NODE_CLIENT ? QUEUE_ENTRY(leaf, struct client, node) : NULL;
}

static inline uint64_t clients_count(const struct clients *all, enum client_state state) {
    return all->count_by_state[state];
}

/* Whether the offer that is about to be made must not be trimmed. That holds for one offer only. */
static inline bool client_take_whole_offer(struct client *client) {
    bool whole = client->next_offer_whole;
    client->next_offer_whole = false;
    return whole;
}

static inline void client_quotas_changed(struct client *client) {
    client->declined.lines = 0;
}

void clients_init(struct pool *pool);
/* Unsubscribes all frameworks. */
void clients_forget(struct pool *pool);
void clients_done(struct pool *pool);
/* These two return NULL if there is none. */
struct subscriber *subscriber_get(const struct pool *pool, uint32_t framework);
struct client *client_in_role(const struct pool *pool, uint32_t framework, uint32_t role_number);

/* ---- events ---- */

/* The framework's record has changed. */
void subscriber_follow(struct pool *pool, uint32_t framework);
void subscriber_timed_out(struct pool *pool, struct subscriber *s);
void client_offered(struct pool *pool, struct client *client, const struct resources *offered);
void client_launched(struct pool *pool, struct client *client, const struct task *task);
void client_declined(struct pool *pool, struct client *client, const struct allocation *allocation);

/* ---- which offers it takes ---- */

/* Returns HEADROOM_PREEMPTIBLE if its next offer would be revocable, and otherwise HEADROOM_NEW. */
enum headroom_mode client_headroom_mode(const struct pool *pool, const struct client *client);
/* Whether the client may be offered `free_now`, which is m->free or what that would be after some change. */
enum answer client_takes(struct pool *pool, struct client *client, struct machine *m, const struct resources *free_now,
                         enum resource_scope scope);
/* Whether its role's headroom is too small for any offer. If so, the client begins to wait for more. */
bool client_is_at_quota(struct pool *pool, struct client *client);

/* ---- the queues of declining and of unresponsive clients ---- */

/* Finds the next client in that state that takes the machine. It asks at most `visits`, and moves each to the back. */
enum answer client_queue_find(struct pool *pool, enum client_state state, struct machine *m, enum resource_scope scope,
                              uint64_t visits, struct client **ret);
/* Whether a client in that state takes `free_now` on the offer's machine. The offer's own framework does not count. */
enum answer client_queue_wants(struct pool *pool, enum client_state state, const struct allocation *allocation,
                               const struct resources *free_now);
void client_queue_put_first(struct pool *pool, struct client *client);

#endif
