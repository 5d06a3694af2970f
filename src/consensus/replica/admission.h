/* SPDX-License-Identifier: Apache-2.0
 * Who may take part. Between the network and the core is one question: does this node remember what it promised?
 *
 *  - A data directory that was never admitted (known_nodes.h) may be one that was wiped. While its node is a voter, it
 *    neither hears nor says anything until more than half of the other voters have written its number down. As a
 *    learner it may fill its log, and is admitted in the same way: its vote may be needed before it hears that it is a
 *    voter (corrections.h, Q).
 *  - A non-voting node (reinstall.h) fills its log. It neither campaigns nor votes until an entry of a later term than
 *    the one it was reinstalled in is committed and in its log. The only exception is an election
 *    that repair.h has proven to be safe.
 *  - We exit if a member knows another directory under our id: ours was wiped, or is a copy from elsewhere. We also
 *    exit if a member remembers that our log was longer. Our directory is then an older copy, and has forgotten votes
 *    as well.
 *  - A refusal by a node that was never admitted does not make an admitted node exit. Two wiped nodes may have met, and
 *    one of them may get its old directory back.
 *  - A node that has applied what the leader lacks takes no part (history.h). */
#ifndef CONCLAVE_CONSENSUS_ADMISSION_H
#define CONCLAVE_CONSENSUS_ADMISSION_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/alarms.h"
#include "consensus/log/known_nodes.h"
#include "consensus/peers/peers.h"
#include "consensus/replica/data_directory.h"
#include "consensus/replica/history.h"
#include "consensus/replica/local.h"
#include "consensus/replica/repair.h"

struct admission {
    struct local *local;
    const struct history *history;
    struct data_directory *directory;
    const struct repair *repair;
    struct known_nodes known_nodes;
    uint64_t accepted[PEERS_MAX]; /* members that have answered our hello since the process started */
    unsigned accepted_count;
    struct {
        uint64_t id;
        enum replica_refusal why;
    } refused[PEERS_MAX]; /* members whose directories we do not take */
    unsigned refused_count;
    uint64_t waiting_ms, waiting_logged_ms;       /* since when this directory waits to be admitted; 0: it does not */
    uint64_t unadded_logged_ms;                   /* when it was last logged that nobody has added this node */
    uint64_t non_voting;                          /* up to this term (reinstall.h); 0: it votes */
    uint64_t non_voting_seen;                     /* commit index at which that was last looked at */
    uint64_t leaderless_ms, leaderless_logged_ms; /* since when it is non-voting and knows no leader; 0: it is not so */
};

void admission_init(struct admission *a, struct local *local, const struct history *history,
                    struct data_directory *directory, const struct repair *repair);
/* Reads who we are and whom we know; sets damaged data aside if that is wanted. Before the store is opened. */
int admission_open(struct admission *a, struct disk *disk, bool reinstall, struct err *err);
/* Call it after the log is loaded and before anything is received. It admits a lone voter at once. */
void admission_start(struct admission *a);

/* Whether the core may have this message, and whether it may be ticked. */
bool admission_passes(const struct admission *a, const struct raft_message *message);
bool admission_ticks(const struct admission *a);
/* Whether the directory is admitted, and the node is neither on hold nor withdrawn. */
bool admission_takes_part(const struct admission *a);
void admission_tick(struct admission *a);

/* Whether we may vote, as sent with each PING: bits PEER_STATUS_*. Of a learner ADMITTED says that as a voter it could
 * take part at once. */
uint32_t admission_status(const struct admission *a);
bool admission_non_voting(const struct admission *a);
/* The number that the data directory of `id` is known by; 0: none. */
uint64_t admission_directory_of(const struct admission *a, uint64_t id);
/* Why the member was refused when it last said hello. */
enum replica_refusal admission_refusal(const struct admission *a, uint64_t id);
void admission_alarms(const struct admission *a, struct alarms *ret);

/* What the peers call (struct peers_config: on_hello, on_accepted, on_disowned). */
int admission_meet(struct admission *a, const struct peer_hello *hello);
void admission_accepted(struct admission *a, uint64_t id);
void admission_disowned(struct admission *a, uint64_t id, enum peer_refusal why);

#endif
