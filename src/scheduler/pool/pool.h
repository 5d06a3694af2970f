/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/pool is the one allocator: it decides who gets which resources, for frameworks, services and
 * batches. Pure: it reads the state, is called after each change, and runs in cycles of a counted amount of work.
 *
 * Nothing here is replicated. `apply` refuses what would overcommit an agent, whatever the pool decides. Offers,
 * filters and nominations end with the leader's term, so this policy can change in any release.
 *
 * Only two things cause work. When more is free on a machine, serve.c walks the tree of roles for the first leaf that
 * can use it. When a leaf wants more, a framework wakes the machines that it has not seen, and a demand searches the
 * index. When all that is done, nothing that is wanted fits a free machine (invariant pool_rests_empty).
 *
 * Other directories use pool.h, offer.h, demand.h and ledger.h. Each part below has a header that explains it, with the
 * structs that it keeps inside a machine, a client, a request, a demand or the pool. Only that part and check.c name
 * the members marked as private, which tools/include-rules.txt enforces. Calls point down, so a part
 * whose work needs later parts has that in a further file, such as machine_refresh.c. Read the parts in this order:
 *
 * 1. The core
 *      pool.c                follows the state, and runs one cycle; work.h and timers.h are its tools
 *      tree                  roles and leaves, in the order of dominant resource fairness
 *      machines, index       what is free on each agent, and the machines by size
 *      public_ports          the ports that no task gets
 *      wakeups               the machines that have to be served
 *      serve, prefilter      who gets what is free on one machine, and who need not be asked
 *      allocations           offers, and the resources of launches that are in the log
 * 2. Frameworks
 *      clients               a framework in one role: active, declining or unresponsive
 *      filters               what a client has declined, or has failed to launch on
 *      offer_trim            how large an offer is
 *      offer_answers.c       what an ACCEPT or a DECLINE does
 *      offer_timeouts        rescinds offers that get no answer
 * 3. Services and batches
 *      requests              tasks that wait, be they of a client or of a demand
 *      demands, shapes       copies that wait for a machine, and what equal ones share
 *      packing               which machine a copy gets
 *      batch_order           the order among the batches of one role
 *      fit_order             an ordered set that skips entries that are too large
 * 4. The three kinds of reservation
 *      role_reservations     resources for a role, as in Mesos; role_machines offers those machines first
 *      slot_reservations     the resources of a copy, until its successor starts
 *      machine_reservations  a whole machine, for a large task that would starve
 * 5. Quotas
 *      ledger, accounts      the headroom of each role under limits and guarantees, and what keeps it current
 *      quota_waiters         retries those whom a quota has blocked
 * 6. Preemption
 *      preemptibles          the tasks that can be evicted
 *      nominations           resources that are promised before they are free
 *      preemption            finds the machine on which to evict
 *      victims               who is evicted there; limit_victims does the same for a limit
 *      fair_shares           which roles hold more than their fair share
 *      elastic               when a batch or a framework evicts elastic tasks for its fair share
 *      gangs, backfill       tasks that start together, and tasks that use what waits for others
 * 7. check.c derives all tables anew, for the tests. private.h puts struct pool together. */
#ifndef CONCLAVE_SCHEDULER_POOL_POOL_H
#define CONCLAVE_SCHEDULER_POOL_POOL_H

#include "base/host_use.h"
#include "scheduler/pool/offer.h"
#include "scheduler/state/state.h"

#define POOL_CYCLE_OFFERS         500   /* One cycle makes about so many offers at most. */
#define POOL_DECLINING_PER_SECOND 5000  /* offers to all declining clients together */
#define POOL_STARVING_MS          10000 /* A large task waits so long before it reserves a machine. */
#define POOL_OFFER_WAIT_MS        1000 /* A copy waits so long for the answer to an offer, and then has it rescinded. */

/* How long an unresponsive framework may keep an offer that somebody else could use. The filter of a DECLINE lasts as
 * long by default. */
#define OFFER_UNRESPONSIVE_MS 5000
/* The least time for a first answer, unless offer_timeout_ms itself is shorter. */
#define OFFER_FIRST_MIN_MS 1000
/* The most ended tasks that a framework may leave unacknowledged on an agent; a tenth of the agent's --tasks-max if
 * that is less. Beyond it the agent is not offered to that framework, because each such task counts for --tasks-max. */
#define OFFER_ENDED_MAX 1000

enum answer { ANSWER_NO, ANSWER_YES, ANSWER_LATER /* The question is costly, and this cycle has done enough. */ };

/* What the pool asks the leader. None of these functions may change the pool. */
struct pool_view {
    const struct state *state;
    void *ctx;
    /* Returns how many tasks the agent can hold: UINT32_MAX if it does not say, 0 if it can start nothing now. */
    uint32_t (*max_tasks)(void *ctx, uint32_t agent);
    /* Whether the role's offer constraints and minimum offer allow these resources. NULL if nobody has any. */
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
/* Runs one cycle, which takes a millisecond or two. New offers have the numbers from pool_next_offer on. */
void pool_run(struct pool *pool);

/* ---- agents ---- */

/* The answer of `max_tasks` may have changed. If it is 0, the agent's offers are rescinded. */
void pool_agent_changed(struct pool *pool, uint32_t agent);
void pool_agent_measured(struct pool *pool, uint32_t agent, struct host_use use);

/* ---- frameworks ---- */

/* The framework has a stream, or new offer constraints. It has a client for each of its roles, and none of them is
 * declining. */
void pool_subscribed(struct pool *pool, uint32_t framework);
/* Its stream has ended. Its offers and the filters of its DECLINEs end too, without an event. */
void pool_unsubscribed(struct pool *pool, uint32_t framework);
/* Says whether its stream takes offers now. It does at first. */
void pool_stream_ready(struct pool *pool, uint32_t framework, bool ready);
/* It has answered an offer, however late. */
void pool_answered(struct pool *pool, uint32_t framework);
/* Takes a REVIVE for the roles in `roles` (bits). It counts as an answer. */
void pool_revive(struct pool *pool, uint32_t framework, uint32_t roles);
/* Names the smallest offer that is of use to the role, so that a machine can be reserved for it. An empty set ends
 * that. With `once` it lasts only until such an offer is made. */
void pool_min_offer(struct pool *pool, uint32_t framework, uint32_t role, const struct resources *min_offer, bool once);

/* ---- offers ---- */

uint64_t pool_next_offer(const struct pool *pool);
/* Returns the offer with this number, or NULL. */
struct offer *pool_offer(const struct pool *pool, uint64_t number);
/* Returns the offer with this number or the next higher one, or NULL. */
struct offer *pool_offer_from(const struct pool *pool, uint64_t number);
/* Ends an offer that its framework does not want. A filter keeps the agent from that role for refuse_ms, unless more is
 * free on it. */
void pool_declined(struct pool *pool, struct offer *offer, uint64_t refuse_ms);
/* Adds such a filter for what an ACCEPT has left of its offers, of which this is the first. */
void pool_refuse_rest(struct pool *pool, const struct offer *offer, const struct resources *rest, uint64_t refuse_ms);
/* An ACCEPT that uses the offer is in the log. The resources stay allocated (invariant offer_is_used_once). */
void pool_accepting(struct pool *pool, struct offer *offer);
/* Ends the offer, because that ACCEPT is applied. `launched` says whether it has started at least one task. */
void pool_accepted(struct pool *pool, struct offer *offer, bool launched);
/* Ends an offer that could not be sent, or an allocation of pool_allocate. It changes the state of no client. */
void pool_return(struct pool *pool, struct offer *offer);

/* ---- evictions ---- */

/* Whether anything runs that could be evicted. */
bool pool_has_preemptibles(const struct pool *pool);
/* Takes out the next task that the pool wants evicted, or returns 0. The pool counts on its end for the whole term. */
uint64_t pool_victim_take(struct pool *pool);
/* Whether that task is evicted because it is elastic, and another role waits for its fair share. */
bool pool_evicts_for_share(const struct pool *pool, uint64_t task);

/* ---- reading ---- */

struct pool_figures {
    uint64_t offers;
    uint64_t active, declining, unresponsive; /* clients in these states */
    uint64_t waiting;                         /* copies */
    uint64_t reserved_machines, slot_reservations, nominations;
    uint64_t share_evictions; /* elastic tasks that were evicted for fair shares */
    uint64_t repairs;         /* allocations that only pool_audit has brought about */
};
struct pool_figures pool_figures(const struct pool *pool);

struct pool_agent { /* The caller owns both sets. */
    struct resources offered;
    struct resources slots_reserved; /* the scalars of its slot reservations */
    uint64_t slots_reserved_for;   /* Bit N is set if one is for a service whose number leaves N when divided by 64. */
    uint32_t machine_reserved_for; /* the framework, perhaps an inner one, that is nominated on it or has reserved it */
};
void pool_agent_read(const struct pool *pool, uint32_t agent, struct pool_agent *ret);

/* A client is a framework in one role. The API and the metrics use the names in quotes. The first three get offers. */
enum client_state {
    CLIENT_ACTIVE,       /* "hungry": It is offered resources in the fair order. */
    CLIENT_DECLINING,    /* "sated": It has declined an offer, and has not launched, revived or subscribed since. */
    CLIENT_UNRESPONSIVE, /* "silent": Its framework has let an offer time out, and has not answered since. */
    CLIENT_SUPPRESSED,   /* "suppressed": It has sent SUPPRESS. */
    CLIENT_BACKLOGGED    /* "behind": Its framework does not read its stream. */
};

struct pool_client {
    enum client_state state;
    uint64_t filtered_agents; /* those that it has declined */
    uint64_t reserved_machines;
    bool was_offered;
    bool has_min_offer; /* pool_min_offer */
    uint64_t offered_ago_ms;
};
/* Returns false if the framework has no stream, or no such role. */
bool pool_client_read(const struct pool *pool, uint32_t framework, uint32_t role, struct pool_client *ret);

/* Serves the next few agents as if they had changed. So a missed event costs time, and starves nobody. */
void pool_audit(struct pool *pool, uint32_t agents);
/* Derives every table anew. Returns 0, or ERR_CORRUPT with what differs. For tests and the simulator. */
int pool_check(const struct pool *pool, struct err *err);

#endif
