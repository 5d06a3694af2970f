/* SPDX-License-Identifier: Apache-2.0
 * Linearizable reads, by the ReadIndex of Raft (correction READ_QUORUM). The commit index is noted. Then a majority is
 * asked, in numbered rounds, whether our term is still the newest they know. Had a newer leader committed anything
 * before the read began, a majority would have known its term before, so one of those that answer a round begun after
 * the read would say no. Answers carry the round that they answer. The core's own results do not: a delayed one proves
 * nothing of the present.
 *
 * A follower forwards its read to the leader. The leader runs these steps after the read began, and answers with the
 * index. Request numbers are never reused, even after a restart. So an answer matches its request, and its sender led
 * when it was asked. */
#ifndef CONCLAVE_CONSENSUS_READ_INDEX_H
#define CONCLAVE_CONSENSUS_READ_INDEX_H

#include "base/queue.h"
#include "consensus/raft/border.h"
#include "consensus/raft/first_entry.h"

struct read_peer {
    raft_id id;     /* first; 0: free */
    uint64_t round; /* the highest that it confirmed */
};

struct read_index {
    struct border *border; /* given, as the next */
    const struct first_entry *first;
    struct queue own;   /* guard_read: answered by a majority */
    struct queue asked; /* guard_read: a follower's, which its leader answers */
    unsigned count;     /* of both */
    unsigned forwarded; /* reads of followers among `own` */
    uint64_t round;     /* the last one begun */
    uint64_t confirmed; /* the highest that a majority confirmed */
    uint64_t probed_ms; /* when the last probes went out */
    uint64_t number; /* of the last read in `asked`; begins at random, so that no answer to an earlier process fits */
    struct read_peer peers[BORDER_PEERS_MAX];
};

void read_index_init(struct read_index *r);
void read_index_free(struct read_index *r); /* without a word to anybody */

/* See guard_read_index and guard_read_follower. */
int read_index_lead(struct read_index *r, struct guard_read *read);
int read_index_ask(struct read_index *r, struct guard_read *read, uint64_t leader);

/* After the core has returned: answers what has been confirmed, and begins the next round. */
void read_index_settle(struct read_index *r);
void read_index_tick(struct read_index *r);
/* One of the GUARD_IO_* messages arrived. */
void read_index_message(struct read_index *r, const struct raft_message *message);
/* Ends all that wait. */
void read_index_fail(struct read_index *r, int status);

#endif
