/* SPDX-License-Identifier: Apache-2.0
 * Whether the leader's history is the one that was applied here. By Raft's promise it always is. But a data directory
 * that was put back from an older copy breaks the promise, because its node has forgotten what it acknowledged. So two
 * questions are asked:
 *
 *  - Does a member still have what it had? Each says in its hello how far its log reaches. One that reaches less far
 *    than we know it did is refused before it votes or is asked for a vote.
 *  - Would a message of the leader take back what was applied here? Then the message is not taken in, and this node
 *    takes no part from then on. It keeps all that it has: an operator decides which history counts
 *    (docs/RECOVERY.md). */
#ifndef CONCLAVE_CONSENSUS_HISTORY_H
#define CONCLAVE_CONSENSUS_HISTORY_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/alarms.h"
#include "base/err.h"
#include "consensus/log/place.h"
#include "consensus/log/progress.h"
#include "consensus/peers/peer_codec.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/local.h"

struct history {
    struct local *local;
    const struct applier *applier;
    const struct identity *identity; /* of our data directory */
    struct progress progress;        /* what was applied here, and what the others had */
    bool changed;                    /* since it was written */
    bool probe_wanted;               /* the next write is synced */
    uint64_t written_ms;
    struct {           /* the leader lacks what was applied here */
        uint64_t from; /* an entry that is another one there; 0: all is well */
        uint64_t leader_id, term, since_ms;
    } replaced;
};

void history_init(struct history *h, struct local *local, const struct applier *applier);
/* Reads what is known. `identity` is borrowed. */
int history_open(struct history *h, struct disk *disk, const struct identity *identity, struct err *err);
/* Clears the recorded applied position. Call it after the log has been reset. */
void history_forget_applied(struct history *h);
void history_tick(struct history *h, uint64_t now_ms);
/* Has the progress file written and synced soon, which tests the disk without a log entry. */
void history_probe_disk(struct history *h);
/* See replica_leader_seen. The time causes no write of its own, because the disk probe writes the file regularly. */
uint64_t history_leader_seen(const struct history *h);
void history_set_leader_seen(struct history *h, uint64_t wall_ms);

/* Where our log ends, as sent in hellos. */
struct log_place history_end(const struct history *h);
/* The last committed entry that is on our disk for certain, as sent with each PING. */
struct log_place history_held(const struct history *h);
/* A member has said what it holds. `directory` is the number that its data directory is known by, 0: none. */
void history_note_member(struct history *h, uint64_t id, uint64_t directory, const struct peer_health *health);
/* Whether the directory of a member that says hello still has what it had. */
bool history_member_whole(const struct history *h, const struct peer_hello *hello);

/* False: the message would take back what was applied here. The core must not have it, and this node takes no part any
 * more. */
bool history_agrees(struct history *h, const struct raft_message *message);
bool history_replaced(const struct history *h);
void history_alarms(const struct history *h, struct alarms *ret);

#endif
