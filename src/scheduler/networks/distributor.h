/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/networks has what a leader derives from the state about the networks of stacks. The
 * distributor holds the view of each network and the agents that are to have it, and keeps both up to date. Pure, and
 * soft state: a new leader derives the same views again.
 *
 *   idle -> (a command) stale -> (distributor_gather) drafting -> telling its agents -> idle
 *
 * A network is drafted again only when all its agents have been told. So one change is enough for all who keep up, and
 * a large network gathers more in each round. Networks take turns, so a large one does not hold the others up. */
#ifndef CONCLAVE_SCHEDULER_NETWORKS_DISTRIBUTOR_H
#define CONCLAVE_SCHEDULER_NETWORKS_DISTRIBUTOR_H

#include "scheduler/networks/draft.h"

struct distributor;
struct cached_view; /* of one network */

struct distributor *distributor_new(const struct state *state); /* The state is borrowed. */
void distributor_free(struct distributor *distributor);         /* NULL is harmless */

/* Call it after each command. */
void distributor_follow(struct distributor *distributor, const struct effects *effects);
/* Begins a round for the networks that are stale. Returns whether there were any. */
bool distributor_gather(struct distributor *distributor);
/* Whether distributor_work has something to do. */
bool distributor_busy(const struct distributor *distributor);
/* Works until *budget is used up. `tell` is called for each agent that may need another view of a network, or none. */
void distributor_work(struct distributor *distributor, int64_t *budget,
                      void (*tell)(void *ctx, const char *network, uint32_t agent), void *ctx);

/* Whether every network that existed at the start has its view. */
bool distributor_complete(const struct distributor *distributor);
/* Returns a number that grows with each command, and is never 0. */
uint64_t distributor_mark(const struct distributor *distributor);
/* Returns the latest mark whose commands all views include, or 0. */
uint64_t distributor_drafted_mark(const struct distributor *distributor);
/* Returns the agents that are to hold the network, or NULL. It is valid until the next distributor_work. */
const struct number_set *distributor_agents(const struct distributor *distributor, const char *network);
/* Whether any service is public, so that machines are to publish. */
bool distributor_has_public(const struct distributor *distributor);
/* Returns the name of a network whose view fits no frame, or NULL. */
const char *distributor_oversized(const struct distributor *distributor);

/* Returns the network if the agent is to hold it, or NULL. It is valid until the next distributor_work. */
struct cached_view *distributor_view_for(const struct distributor *distributor, const char *network, uint32_t agent);
uint64_t cached_view_digest(const struct cached_view *cached);
/* Returns the Update for an agent that holds this digest, or nothing if `held` is NULL. NULL: it fits no frame. */
const struct buf *distributor_frame(struct distributor *distributor, struct cached_view *cached, const uint64_t *held);

/* Makes the Attachment of a copy in the arena. Returns NULL if the task is on no network, or lacks its host. */
Conclave__Networks__Attachment *attachment_of(const struct state *state, const struct task *task, struct arena *arena);

#endif
