/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/offers runs the pool, the planner and the queue, which are pure, on a master.
 *
 * This is the shell of the pool (pool/pool.h): it has the clock and the timer, asks links and streams, and sends the
 * events to frameworks. Offers belong to the leader's term and end with it. What an ACCEPT uses stays reserved until
 * its command is applied (invariants no_overcommit and offer_is_used_once). */
#ifndef CONCLAVE_SCHEDULER_OFFERS_OFFERS_H
#define CONCLAVE_SCHEDULER_OFFERS_OFFERS_H

#include <uv.h>

#include "base/latency.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/leader.h"
#include "scheduler/offers/offer_rules.h"
#include "scheduler/pool/pool.h"
#include "scheduler/queue/queue.h"
#include "scheduler/frameworks/sessions.h"

struct offers; /* opaque */

/* Offers are the layer above sessions, through which they send, and agents, which they ask. */
int offers_new(struct leader *lead, uv_loop_t *loop, struct sessions *sessions, struct agents *agents,
               struct offers **ret);
/* Returns the functions by which those two report changes: for leader->listener. */
struct leader_listener offers_listener(struct offers *o);
/* Stops all work. The loop must run once more before offers_free. */
void offers_close(struct offers *o);
void offers_free(struct offers *o);
/* Forgets all offers and filters, because the term has ended. */
void offers_reset(struct offers *o);

/* Has the pool run soon, if it has something to do. */
void offers_wake(struct offers *o);
/* Every master calls it, because followers keep the pool's table of agents too. */
void offers_tick(struct offers *o, uint64_t now_ms);
/* Returns the pool, with its clock set. Whoever changes it calls offers_wake. */
struct pool *offers_pool(struct offers *o);
struct batch_queue *offers_queue(const struct offers *o);

/* Returns the framework's outstanding offer with this id ("<master id>-O<n>"), or NULL. */
struct offer *offers_find(struct offers *o, const char *id, uint32_t framework);
/* Notes that the framework has answered an offer, which may have ended long ago. */
void offers_answered(struct offers *o, uint32_t framework);
/* Ends an offer that was declined. refuse_ms > 0 keeps the agent from the framework's role for that long. */
void offers_return(struct offers *o, struct offer *offer, uint64_t refuse_ms);
/* Marks the offer as used by an ACCEPT in the log. It stays reserved, and offers_find does not return it. */
void offers_accept(struct offers *o, struct offer *offer);
/* Ends that offer, because the ACCEPT is applied. `launched`: it started at least one task. An offer of an earlier term
 * has ended already, and nothing happens. */
void offers_settle(struct offers *o, uint64_t number, bool launched);
/* Keeps the agent of that offer from its role for refuse_ms, unless more than `rest` is free on it. */
void offers_refuse_rest(struct offers *o, uint64_t number, const struct resources *rest, uint64_t refuse_ms);

/* Returns the budget for offer_rules_new. */
struct offer_rules_budget *offers_rules_budget(struct offers *o);
/* Takes over the rules of a SUBSCRIBE or UPDATE_FRAMEWORK that was applied. */
void offers_rules_set(struct offers *o, uint32_t framework, struct offer_rules *rules);

/* Ends the framework's offers without an event, because its stream ended or it was removed. */
void offers_drop_framework(struct offers *o, uint32_t framework);
/* Ends the decline filters of the framework's roles in `roles` (bits), for REVIVE. The call counts as an answer. */
void offers_revive(struct offers *o, uint32_t framework, uint32_t roles);
/* Takes a REQUEST: an agent may be held for the role until it has these resources. An empty set withdraws it. */
void offers_request(struct offers *o, uint32_t framework, uint32_t role, const struct resources *wanted);

uint64_t offers_outstanding(const struct offers *o);
/* Returns the outstanding offer with this number or the next higher one, or NULL. */
const struct offer *offers_from(const struct offers *o, uint64_t number);
/* Returns how long the pieces of work of this process took. */
const struct latency *offers_rounds(const struct offers *o);
/* Returns the milliseconds from `current` to the first offer of this term, or -1. */
int64_t offers_first_ms(const struct offers *o);

#endif
