/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/networks has what a leader derives from the state about the networks of stacks. The atlas
 * holds the view of each network and the agents that are to have it, and keeps both up to date. Pure, and soft state: a
 * new leader derives the same views again.
 *
 *   idle -> (a command) stale -> (atlas_gather) drafting -> telling its agents -> idle
 *
 * A network is drafted again only when all its agents have been told. So one change is enough for all who keep up, and
 * a large network gathers more in each round. Networks take turns, so a large one does not hold the others up. */
#ifndef CONCLAVE_SCHEDULER_NETWORKS_ATLAS_H
#define CONCLAVE_SCHEDULER_NETWORKS_ATLAS_H

#include "scheduler/networks/draft.h"

struct atlas;
struct chart; /* of one network */

struct atlas *atlas_new(const struct state *state); /* The state is borrowed. */
void atlas_free(struct atlas *atlas);               /* NULL is harmless */

/* Call it after each command. */
void atlas_follow(struct atlas *atlas, const struct effects *effects);
/* Begins a round for the networks that are stale. Returns whether there were any. */
bool atlas_gather(struct atlas *atlas);
/* Whether atlas_work has something to do. */
bool atlas_busy(const struct atlas *atlas);
/* Works until *budget is used up. `tell` is called for each agent that may need another view of a network, or none. */
void atlas_work(struct atlas *atlas, int64_t *budget, void (*tell)(void *ctx, const char *network, uint32_t agent),
                void *ctx);

/* Whether every network that existed at the start has its view. */
bool atlas_complete(const struct atlas *atlas);
/* Whether any service is public, so that machines are to publish. */
bool atlas_has_public(const struct atlas *atlas);
/* Returns the name of a network whose view fits no frame, or NULL. */
const char *atlas_oversized(const struct atlas *atlas);

/* Returns the network if the agent is to hold it, or NULL. It is valid until the next atlas_work. */
struct chart *atlas_chart_for(const struct atlas *atlas, const char *network, uint32_t agent);
uint64_t chart_digest(const struct chart *chart);
/* Returns the Update for an agent that holds this digest, or nothing if `held` is NULL. NULL: it fits no frame. */
const struct buf *atlas_frame(struct atlas *atlas, struct chart *chart, const uint64_t *held);

/* Makes the Attachment of a copy in the arena. Returns NULL if the task is on no network, or lacks its host. */
Conclave__Networks__Attachment *attachment_of(const struct state *state, const struct task *task, struct arena *arena);

#endif
