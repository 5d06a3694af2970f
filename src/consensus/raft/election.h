/* SPDX-License-Identifier: Apache-2.0
 * Tracks who leads, and decides when to campaign and when to yield to another candidate. Safety does not depend on it,
 * because the network could also lose any message that is dropped here.
 *
 *  - The election timeout is election_ms + rank x GUARD_RANK_MS + U(0, GUARD_JITTER_MS). The rank is our place by id
 *    among the voters other than the last known leader.
 *  - A voter that has not heard from its leader for election_ms doubts it when somebody asks for its vote.
 *  - A candidate repeats its requests every tick for the first 20 ms, and every 20 ms afterwards.
 *  - Of two candidates at the same time the one of lower rank goes first. A split vote is repeated after half an
 *    election timeout. */
#ifndef CONCLAVE_CONSENSUS_ELECTION_H
#define CONCLAVE_CONSENSUS_ELECTION_H

#include "consensus/raft/border.h"

struct election {
    struct border *border;  /* given */
    struct guard_view view; /* see election_view */
    uint64_t leader_term;   /* in which leader_id led */
    uint64_t leader_id;
    uint64_t last_leader;  /* the last known one, ourselves included; survives terms */
    uint64_t timer_leader; /* the running timer was set for these three */
    unsigned timer_members;
    uint64_t timer_config;
    const char *cause;       /* what a campaign that began now would be due to */
    bool hurry;              /* election_peer_dead ended the wait */
    uint64_t since_ms;       /* when the present role and term began */
    uint64_t asked_ms;       /* when votes were last asked for */
    bool deferring;          /* we have given way since the last leader was known */
    uint64_t defer_since_ms; /* when first */
    uint64_t yield_until_ms; /* until then, answers to our own pre-vote are dropped */
};

/* What the core gets when it asks for a random number: it does so only to set its election timer. */
unsigned election_timeout(struct election *e);
/* After the core has returned: role, leader and timer. Returns whether the view changed. */
bool election_settle(struct election *e);
/* Who we are, as of the last settle. */
const struct guard_view *election_view(const struct election *e);
void election_tick(struct election *e);

/* Another node was taken for the leader of `term`. */
void election_heard(struct election *e, uint64_t term, uint64_t id);
/* The leader of `term` that we know of; 0: none. */
uint64_t election_leader_of(const struct election *e, uint64_t term);

/* The core asks for votes by itself. */
void election_asks(struct election *e);
/* A request for a vote or a pre-vote arrived: whether the core shall see it. */
bool election_request(struct election *e, const struct raft_request_vote *args);
/* An answer to our own request arrived: whether the core shall see it. */
bool election_answer(const struct election *e, const struct raft_request_vote_result *args);
/* We are about to grant a pre-vote. */
void election_grants(struct election *e);
/* The process of `id` is gone. Returns whether that was our leader: then the wait is over. */
bool election_peer_dead(struct election *e, uint64_t id);

#endif
