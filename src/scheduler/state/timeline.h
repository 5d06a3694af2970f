/* SPDX-License-Identifier: Apache-2.0
 * The recent past of the state: the terms that led to it, and the replicated volumes that were removed. Pure.
 *
 * With these two lists, the leader tells an agent that is out of date from an agent that knows more than the masters,
 * which happens when all masters restart from earlier disks. Each list keeps its newest TIMELINE_ENTRIES_MAX entries.
 *
 * Snapshots include the lists from feature level 5. At lower levels, a master knows only what it has applied since it
 * last loaded a snapshot. Masters can therefore give different answers, so apply must never use them. */
#ifndef CONCLAVE_SCHEDULER_STATE_TIMELINE_H
#define CONCLAVE_SCHEDULER_STATE_TIMELINE_H

#include "scheduler/state/state.h"
#include "wire/timeline_position.h"

#define TIMELINE_LEVEL       5
#define TIMELINE_ENTRIES_MAX 128
#define EVERY_EPOCH          UINT64_MAX

/* Returns the position of the last applied entry. */
struct timeline_position timeline_now(const struct state *state);
/* Whether a position of this incarnation is provably not in the history of the state. A position that is older than the
 * list of terms proves nothing. */
bool timeline_lacks(const struct state *state, struct timeline_position position);
/* Whether the position is older than the list of terms. */
bool timeline_forgot(const struct state *state, struct timeline_position position);
/* Returns the highest epoch that a logged removal of the volume covers, or 0 if no removal is known. */
uint64_t timeline_removed_epoch(const struct state *state, const uint8_t mark[16]);
/* Returns the epoch at which a replicated volume was removed: only a replica with that view was current until then.
 * It is 0 if the volume was outdated or no removal is known, and EVERY_EPOCH if a level-5 snapshot omitted it. */
uint64_t timeline_final_epoch(const struct state *state, const uint8_t mark[16]);
/* Whether the replicas of a removed volume bypass the trash. */
bool timeline_has_purge(const struct state *state, const uint8_t mark[16]);
/* Whether a user has purged the trash entry of a removed volume. */
bool timeline_has_trash_purge(const struct state *state, const uint8_t mark[16]);
/* Returns the `discard_epoch` that a replicated volume had when it was removed, or 0. */
uint64_t timeline_discard_epoch(const struct state *state, const uint8_t mark[16]);

/* ---- for apply and snapshots ---- */

/* Call this before the leader record changes. */
void timeline_end_term(struct state *state);
void timeline_add_removal(struct state *state, const uint8_t mark[16], uint64_t epoch);
/* This removal covers every epoch. */
void timeline_add_replicated_removal(struct state *state, const uint8_t mark[16], uint64_t final_epoch);
void timeline_add_purge(struct state *state, const uint8_t mark[16]); /* only from level 5 */
/* These two only from level 6. */
void timeline_add_trash_purge(struct state *state, const uint8_t mark[16]);
void timeline_add_discard(struct state *state, const uint8_t mark[16], uint64_t discard_epoch);
/* Call this after the leader record was read from a snapshot. */
void timeline_load(struct state *state);
void timeline_done(struct state *state);

#endif
