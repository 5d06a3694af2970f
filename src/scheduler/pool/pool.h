/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/pool is the one allocator: it says who gets which resources, for frameworks, services and
 * batches. Pure: it reads the state, is told of each change, and runs for a counted amount of work.
 *
 * The log holds promises, and the pool holds opinions. `apply` refuses what would overcommit an agent, whatever happens
 * here. Offers, filters and holds end with the leader's term, so this policy can change in any release.
 *
 * Only two things cause work. An agent has more free: serve.c walks the tree of roles for the first leaf that can use
 * it. Or a leaf wants more: a framework wakes the agents that it has not seen, and a demand searches the index. When
 * all that is done the pool is at rest, and nothing that is wanted fits a free agent (invariant pool_rests_empty).
 *
 *   pool.c        follows the state, and does one piece of work
 *   marks.c       what events leave behind for that
 *   tree.c        roles and leaves, in the order of their dominant shares over their weights
 *   machines.c    what is free on each agent, the index by size, and the rooms of slots
 *   reserved.c    which of its reservations and volumes a leaf may have
 *   serve.c       who gets an agent
 *   book.c        offers, and what launches of copies reserve
 *   bidders.c     frameworks as leaves: hungry, sated or silent
 *   filters.c     what frameworks have refused, or failed to launch on
 *   cut.c         how large an offer is
 *   unanswered.c  takes offers back
 *   demands.c     copies that wait for a machine (demand.h)
 *   shapes.c      what equal demands share
 *   packing.c     which machine a copy gets
 *   holds.c       keeps an agent for a large task
 *   precedence.c  the order among the batches of one role
 *   borrowers.c   the tasks that can be evicted
 *   berths.c      room that is promised before it is free
 *   victims.c     who has to go on one machine
 *   limits.c      who has to go so that a limit has room for a service
 *   excess.c      which roles hold more than their fair share
 *   reclaim.c     evicts for a service, a guarantee or a higher priority
 *   gangs.c       tasks that start together
 *   backfill.c    lends what a hold or a gang has collected
 *   ledger.c      how much a role may still take by limits and guarantees (ledger.h)
 *   accounts.c    keeps that in step, and notes who waits for it
 *   capped.c      tries those again
 *   sieve.c       passes over the roles that can take nothing of a machine
 *   check.c       derives all tables anew */
#ifndef CONCLAVE_SCHEDULER_POOL_POOL_H
#define CONCLAVE_SCHEDULER_POOL_POOL_H

#include "base/host_use.h"
#include "scheduler/pool/offer.h"
#include "scheduler/state/state.h"

#define POOL_PIECE_OFFERS     500   /* that one piece of work makes, about */
#define POOL_SATED_PER_SECOND 5000  /* offers to all sated frameworks together */
#define POOL_STARVING_MS      10000 /* of waiting, before a large task holds an agent */
#define POOL_PATIENCE_MS      1000  /* a copy waits so long for the answer to an offer, and then has it rescinded */

/* How long a framework that let its last offer run out may keep the next one, if somebody else could use it. A refusal
 * lasts as long by default. */
#define OFFER_LAPSED_MS 5000
/* The least time for a first answer, unless offer_timeout_ms itself is shorter. */
#define OFFER_FIRST_LEAST_MS 1000
/* The most ended tasks that a framework may leave unacknowledged on an agent; a tenth of the agent's --tasks-max if
 * that is less. Beyond it the agent is not offered to that framework. Each such task takes a place on the agent. */
#define OFFER_ENDED_MAX 1000

enum answer { ANSWER_NO, ANSWER_YES, ANSWER_LATER /* the question is costly, and this piece has done enough */ };

/* What the pool asks its owner. None of these functions may change the pool. */
struct pool_view {
    const struct state *state;
    void *ctx;
    /* Tasks that the agent can hold; UINT32_MAX: it does not say. 0: it has no link, or can start nothing now. */
    uint32_t (*places)(void *ctx, uint32_t agent);
    /* Whether the role's constraints and offer filters let it have these resources. NULL: nobody has any. */
    enum answer (*wanted)(void *ctx, uint32_t framework, uint32_t role, const struct agent *agent,
                          const struct resources *free_now);
    /* The offer ends, and its framework must hear of it. */
    void (*rescinded)(void *ctx, const struct offer *offer, bool unanswered);
};

struct pool; /* opaque */

struct pool *pool_new(const struct pool_view *view); /* never NULL */
void pool_free(struct pool *pool);

/* ---- on every master ---- */

/* Call it after each state_apply. */
void pool_follow(struct pool *pool, const struct effects *effects);
/* A snapshot has replaced the state. The term must have ended. */
void pool_state_replaced(struct pool *pool);
/* Forgets frameworks, offers, filters and links. All demands must have been freed. */
void pool_term_ended(struct pool *pool);
/* Sets the monotonic time of the calls that follow. It never goes back. */
void pool_time(struct pool *pool, uint64_t now_ms);
/* Says whether the leader is behind with reading, so that answers to offers may have come without its knowing. */
void pool_input_waits(struct pool *pool, bool waits);
/* Whether pool_run has something to do. */
bool pool_busy(const struct pool *pool);
/* Does one piece of work, a millisecond or two. New offers have the numbers from pool_next_offer on. */
void pool_run(struct pool *pool);

/* ---- agents ---- */

/* The answer of `places` may have changed. If it is 0, the agent's offers are rescinded. */
void pool_agent_changed(struct pool *pool, uint32_t agent);
void pool_agent_measured(struct pool *pool, uint32_t agent, struct host_use use);

/* ---- frameworks ---- */

/* The framework has a stream, or new rules. It is hungry, and has a leaf for each of its roles. */
void pool_subscribed(struct pool *pool, uint32_t framework);
/* Its stream has ended, and with it, unannounced, its offers and its refusals. */
void pool_unsubscribed(struct pool *pool, uint32_t framework);
/* Whether its stream takes offers now. It does at first. */
void pool_stream_ready(struct pool *pool, uint32_t framework, bool ready);
/* It has answered an offer, however late. */
void pool_answered(struct pool *pool, uint32_t framework);
/* REVIVE for the roles in `roles` (bits). It counts as an answer. */
void pool_revive(struct pool *pool, uint32_t framework, uint32_t roles);
/* Names the smallest offer that is of use to the role, so that an agent can be held for it. An empty set ends that.
 * With `once` it holds only until such an offer is made. */
void pool_least_offer(struct pool *pool, uint32_t framework, uint32_t role, const struct resources *least, bool once);

/* ---- offers ---- */

uint64_t pool_next_offer(const struct pool *pool);
/* The offer with this number, or NULL. */
struct offer *pool_offer(const struct pool *pool, uint64_t number);
/* The offer with this number or the next higher one, or NULL. */
struct offer *pool_offer_from(const struct pool *pool, uint64_t number);
/* Ends an offer that its framework does not want. The agent stays away from that role for refuse_ms, unless more is
 * free on it. */
void pool_declined(struct pool *pool, struct offer *offer, uint64_t refuse_ms);
/* The same for what an ACCEPT has left of its offers, of which this is the first. */
void pool_refuse_rest(struct pool *pool, const struct offer *offer, const struct resources *rest, uint64_t refuse_ms);
/* An ACCEPT that uses the offer is in the log. The resources stay reserved (invariant offer_is_used_once). */
void pool_accepting(struct pool *pool, struct offer *offer);
/* Ends the offer, because that ACCEPT is applied. `launched`: at least one task of it. */
void pool_accepted(struct pool *pool, struct offer *offer, bool launched);
/* Ends an offer that says nothing about its framework: it could not be sent, or it reserved the room of a copy. */
void pool_return(struct pool *pool, struct offer *offer);

/* ---- evictions ---- */

/* Whether anything runs that could be evicted. */
bool pool_lends(const struct pool *pool);
/* Takes out the next task that the pool wants evicted, or returns 0. The pool counts on its end for the whole term. */
uint64_t pool_victim_take(struct pool *pool);

/* ---- reading ---- */

struct pool_figures {
    uint64_t offers, hungry, sated, silent; /* the last three count roles of frameworks that take offers */
    uint64_t waiting, held, rooms;          /* copies that wait, agents that are held, rooms that slots keep */
    uint64_t berths;                        /* promises of room that is not free yet */
    uint64_t repairs;                       /* the audit has given out what no event had woken */
};
struct pool_figures pool_figures(const struct pool *pool);

struct pool_agent { /* the caller owns both sets */
    struct resources offered;
    struct resources kept; /* for slots between two copies; scalars */
    uint64_t kept_for;     /* bit N: a service whose number leaves N when divided by 64 */
    uint32_t held_for;     /* a framework, which may be an inner one; 0: nobody */
};
void pool_agent_read(const struct pool *pool, uint32_t agent, struct pool_agent *ret);

enum mood { MOOD_HUNGRY, MOOD_SATED, MOOD_SILENT, MOOD_SUPPRESSED, MOOD_BEHIND /* it does not read its stream */ };
struct pool_bidder {
    enum mood mood;
    uint64_t refused; /* agents */
    uint64_t held;    /* agents */
    bool asked;       /* it has had an offer */
    bool has_least;   /* pool_least_offer */
    uint64_t asked_ago_ms;
};
/* False: the framework has no stream, or no such role. */
bool pool_bidder_read(const struct pool *pool, uint32_t framework, uint32_t role, struct pool_bidder *ret);

/* Looks at the next few agents as if they had changed. So a missed event costs time, and starves nobody. */
void pool_audit(struct pool *pool, uint32_t agents);
/* Derives every table anew. 0, or ERR_CORRUPT with what differs. For tests and the simulator. */
int pool_check(const struct pool *pool, struct err *err);

#endif
