/* SPDX-License-Identifier: Apache-2.0
 * The border between the guard and the Raft core, and what must hold there. One entry into the core goes like this:
 *
 *   border_enter -> the core runs, and calls back through the outer raft_io -> border_leave -> border_settle
 *
 * Whoever enters says which request the core answers. What would call back into the core (send callbacks, messages that
 * wait, completions that are withheld, the first entry) waits for border_settle. */
#ifndef CONCLAVE_CONSENSUS_BORDER_H
#define CONCLAVE_CONSENSUS_BORDER_H

#include "consensus/raft/core.h"
#include "consensus/raft/corrections.h"
#include "consensus/raft/guard.h"
#include "consensus/raft/waits.h"

#define BORDER_PEERS_MAX (GUARD_MEMBERS_MAX + 1u)

/* The request that the core is answering. */
struct border_request {
    enum { REQUEST_NONE, REQUEST_ENTRIES, REQUEST_INSTALL } kind;
    bool late;           /* it is answered when a write completes, not at once */
    bool adopted;        /* it comes from guard_adopt, so nobody gets the answer */
    uint64_t term;       /* of the request */
    uint64_t prev;       /* prev_log_index of AppendEntries */
    uint64_t verified;   /* up to here our log equals the sender's: prev + n, or the snapshot's index */
    uint64_t commit_max; /* the highest commit index that this request may lead to */
};

/* What is on our disk. writes.c keeps it. */
struct border_disk {
    uint64_t term, vote;
    bool unstored;    /* those two are only on their way to it (writes_store_vote) */
    uint64_t vote_ms; /* when they were last stored; 0: not by this process */
    uint64_t last;    /* the last durable entry */
};

/* Every module of the guard reads these fields. Only border.c changes them, except that each module counts. */
struct border {
    /* given by the owner */
    const struct guard_config *config;
    struct raft_io *outer, *inner;
    const struct border_disk *disk;
    const struct waits *waits;
    void (*settle)(void *owner); /* does everything that waited for the core to return */
    void *owner;

    struct raft *core;             /* known from raft_init on */
    struct border_request request; /* while the core runs */
    bool inside;                   /* the core runs */
    bool started, closing, dead;
    struct guard_counters count;

    /* private */
    uint64_t seen_term, seen_commit, seen_applied; /* the core's when it last returned */
};

/* raft_init has made the core. */
void border_connect(struct border *b, struct raft *core);
/* raft_start: the first entry into the core. Returns what raft_start does. */
int border_start(struct border *b);
void border_close(struct border *b);
/* Neither hears nor says anything any more. */
bool border_silent(const struct border *b);
bool border_has_lost_entries(const struct border *b);
uint64_t border_now(const struct border *b);

/* Before and after each call into the core. `request` is NULL when the core answers none. */
void border_enter(struct border *b, const struct border_request *request);
void border_leave(struct border *b);
void border_settle(struct border *b);

/* The process must end. Only the first reason counts. */
void border_fail(struct border *b, enum guard_fatal kind, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Correction INVARIANTS: ends the process unless all holds that must hold between two entries. */
void border_check(struct border *b);
/* Correction COMMIT_CHECK: the index that the core applies now; 0, and the process ends, if it may not be applied. */
uint64_t border_apply_index(struct border *b);

/* Sends a message that nobody waits for. Non-zero: it was not sent, as if the network had lost it. */
int border_send(struct border *b, const struct raft_message *message);
/* Makes a leader send to all its peers at the next tick, without waiting for the next heartbeat. */
void border_hurry(struct border *b);
/* Lowers a request's commit index to what its receiver verifies by it. */
void border_clamp_commit(struct border *b, struct raft_append_entries *args);
/* The place of member `id` in an array of BORDER_PEERS_MAX structs of `size` bytes that begin with the peer's id. A
 * member that has none gets a zeroed one. NULL: `id` is this node, or no member. */
void *border_peer(const struct border *b, void *peers, size_t size, uint64_t id);

#endif
