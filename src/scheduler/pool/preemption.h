/* SPDX-License-Identifier: Apache-2.0
 * Evicts preemptible tasks for a service, a guarantee, a higher priority or a fair share. While anything can be
 * evicted, a pass visits each pending request a few times a second. No event starts it, because the right to evict
 * depends on too many things; and short tasks end by themselves meanwhile.
 *
 * For each of its tasks, a request with that right compares a few machines, evicts on the best, and is nominated there.
 *
 * Nobody knows how much a framework wants. So tasks are evicted for one task of it at first, and for four times as many
 * after each launch. Whenever it launches nothing, the backoff before the next eviction doubles. */
#ifndef CONCLAVE_SCHEDULER_POOL_PREEMPTION_H
#define CONCLAVE_SCHEDULER_POOL_PREEMPTION_H

#include "base/bits.h"
#include "scheduler/pool/pool.h"

#define PREEMPTION_PASS_MS 200

struct client;
struct machine;
struct pending_request;

struct request_preemption { /* private */
    struct queue in_pass;
    uint64_t backoff_until_ms; /* Nothing is evicted for it before then. */
    uint32_t backoffs;         /* in a row */
    uint32_t searched;         /* the machines that it has visited since it last found victims */
    uint64_t search_cursor;    /* the last of them */
};

struct client_preemption {               /* private */
    bool offer_outstanding;              /* Tasks were evicted for an offer to it, and it has launched nothing since. */
    uint32_t offers_used, offers_unused; /* such offers in a row on which it has launched something, or nothing */
};

struct preemption {                    /* private */
    struct queue next_pass, this_pass; /* requests */
    uint64_t next_pass_ms;
    struct bits candidate_agents, hinted_agents;
};

static inline void request_preemption_init(struct request_preemption *preemption) {
    queue_init(&preemption->in_pass);
}

static inline bool request_backs_off(const struct request_preemption *preemption, uint64_t now_ms) {
    return now_ms < preemption->backoff_until_ms;
}

/* The search for victims visits the candidates: the agents with preemptible tasks, nominations or a reserver. */
static inline void preemption_candidate_add(struct preemption *all, uint32_t agent) {
    (void)bits_add(&all->candidate_agents, agent);
}

static inline void preemption_candidate_drop(struct preemption *all, uint32_t agent) {
    if (all->candidate_agents.count > 0) (void)bits_drop(&all->candidate_agents, agent);
}

/* It begins with the hinted agents, where terminating tasks may free more than is nominated. */
static inline void preemption_hint_add(struct preemption *all, uint32_t agent) {
    (void)bits_add(&all->hinted_agents, agent);
}

static inline void preemption_hint_drop(struct preemption *all, uint32_t agent) {
    (void)bits_drop(&all->hinted_agents, agent);
}

void preemption_init(struct pool *pool);
/* Forgets all candidates and hints. */
void preemption_forget(struct pool *pool);
/* Says whether the passes should visit the request. */
void preemption_enlist(struct pool *pool, struct pending_request *request, bool pending);
void preemption_client_launched(struct client *client);
/* It has declined an offer for which tasks were evicted. */
void preemption_client_declined(struct client *client);

bool preemption_due(const struct pool *pool);
void preemption_run(struct pool *pool);
/* Gives the resources of one nomination on the machine to its request, if one is ready. */
enum answer preemption_serve(struct pool *pool, struct machine *m);

#endif
