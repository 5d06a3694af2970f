/* SPDX-License-Identifier: Apache-2.0
 * What the core receives, corrected: requests that must wait (WRITES_FIRST), that begin below our snapshot (TRIM), that
 * would truncate an uncommitted change of members (PENDING_CHANGE); results that must wait for our own first entry
 * (FIRST_ENTRY); second votes (ONE_VOTE) and messages of nodes that are no members (MEMBERS_ONLY). */
#ifndef CONCLAVE_CONSENSUS_INCOMING_H
#define CONCLAVE_CONSENSUS_INCOMING_H

#include "base/queue.h"
#include "consensus/raft/border.h"
#include "consensus/raft/chunks.h"
#include "consensus/raft/election.h"
#include "consensus/raft/read_index.h"
#include "consensus/raft/writes.h"

struct held; /* a received message that waits */

struct incoming_peer {
    raft_id id; /* first; 0: free */
    bool heard;
    uint64_t heard_ms; /* its last message */
};

struct incoming {
    struct border *border; /* given, as the next five */
    struct first_entry *first;
    struct writes *writes;
    struct chunks *chunks;
    struct election *election;
    struct read_index *reads;
    raft_io_recv_cb core_receive;

    struct queue results;  /* held: they wait for the first entry */
    struct queue requests; /* held: they wait for older writes */
    unsigned result_count, request_count;
    size_t request_bytes;
    struct held *timeout_now; /* the newest that waits for our writes */
    uint64_t introduced[GUARD_INTRODUCED_MAX];
    unsigned introduced_count;
    struct incoming_peer peers[BORDER_PEERS_MAX];
};

void incoming_init(struct incoming *in);
void incoming_clear(struct incoming *in);
/* Messages go to the core's `receive`. */
void incoming_connect(struct incoming *in, raft_io_recv_cb receive);

/* Takes the payload of `message`. */
void incoming_receive(struct incoming *in, struct raft_message *message);
/* Delivers a message that no longer has to wait. Returns whether there was one. */
bool incoming_deliver(struct incoming *in);

/* See guard_adopt. */
int incoming_adopt(struct incoming *in, struct raft_append_entries *entries);
/* See guard_introduce. */
void incoming_introduce(struct incoming *in, const uint64_t *ids, unsigned n);
/* The request to install a snapshot waits for its turn. */
bool incoming_holds_install(const struct incoming *in);
/* Milliseconds since the last message of a member; -1: there was none. */
int64_t incoming_silence_ms(struct incoming *in, uint64_t id);

#endif
