/* SPDX-License-Identifier: Apache-2.0
 * Tracks who leads, and decides when to campaign and when to yield to another candidate. Safety does not depend on it,
 * because the network could also lose any message that is dropped here.
 *
 *  - A follower campaigns after the election timeout (waits.h) + rank x GUARD_RANK_MS + U(0, GUARD_JITTER_MS). The rank
 *    is our place by id among the voters other than the last known leader. Distance makes the steps longer.
 *  - No timer runs while the vote file is written: each begins anew when that write has ended.
 *  - A voter that has not heard from its leader for the election timeout doubts it when somebody asks for its vote.
 *  - A voter that has just voted grants no pre-vote to another, because its candidate may have won.
 *  - A candidate repeats a pre-vote every tick for the first 20 ms, and every 20 ms afterwards. It repeats a request
 *    for a vote ever more seldom.
 *  - Of two candidates at the same time the one of lower rank goes first.
 *  - A candidate that has waited in vain goes back to the pre-vote, and waits longer in its next round. Votes that come
 *    late still count, so it also wins if the voters are much slower than anybody has measured. */
#ifndef CONCLAVE_CONSENSUS_ELECTION_H
#define CONCLAVE_CONSENSUS_ELECTION_H

#include "consensus/raft/border.h"

struct election {
    struct border *border;  /* given */
    struct guard_view view; /* see election_view */
    uint64_t leader_term;   /* in which leader_id led */
    uint64_t leader_id;
    uint64_t last_leader;      /* the last known one, ourselves included; survives terms */
    uint64_t random;           /* drawn for the running timer */
    enum election_cause cause; /* what a campaign that began now would be due to */
    bool hurry;                /* election_peer_dead ended the wait */
    uint64_t since_ms;         /* when the present role and term began */
    uint64_t asked_ms;         /* when votes were last asked for */
    unsigned repeats;          /* of the request, in the present role and term */
    unsigned lost;             /* rounds of ours since the last leader was known */
    uint64_t stood_term;       /* in which we stand for election, even if we are back in the pre-vote; 0: none */
    uint64_t stood_ms;         /* since when */
    uint32_t votes;            /* of that term, one bit for each place among the voters */
    unsigned won_after_ms;     /* how long the votes took that made us the leader */
    bool deferring;            /* we have given way in this term */
    uint64_t defer_since_ms;   /* when first */
    uint64_t yield_until_ms;   /* until then we begin no campaign, and drop the answers to our own pre-vote */
    bool granted;              /* the last request that the core saw was a pre-vote, and it granted that */
};

/* The core begins a new timer. */
void election_timer_begins(struct election *e);
/* Before the core's tick: sets the time at which its timer runs out. `fresh`: as leader we have committed nothing. */
void election_wind(struct election *e, bool fresh);
/* After the core has returned: role and leader. Returns whether the view changed. */
bool election_settle(struct election *e);
/* Who we are, as of the last settle. */
const struct guard_view *election_view(const struct election *e);
void election_tick(struct election *e);
/* How long a new leader waits for answers. Those who were slow to vote may be as slow to store what it sends, and no
 * ping may have told of their disks yet. */
unsigned election_fresh_ms(const struct election *e);

/* Another node was taken for the leader of `term`. */
void election_heard(struct election *e, uint64_t term, uint64_t id);
/* Makes the core, which must be a follower, forget its leader. */
void election_forget_leader(struct election *e);
/* The leader of `term` that we know of; 0: none. */
uint64_t election_leader_of(const struct election *e, uint64_t term);

/* The core asks for votes by itself. */
void election_asks(struct election *e);
/* Whether this is the pre-vote of a candidate that has given up waiting for the vote that we have just stored. It gets
 * that vote once more, because a new term would cost both of us another write and end in the same way. */
bool election_vote_missed(const struct election *e, const struct raft_request_vote *args);
/* A request for a vote or a pre-vote arrived: whether the core shall see it. */
bool election_request(struct election *e, const struct raft_request_vote *args);
/* A candidate that is too hasty (waits.h) would never get our vote in time. So we store that vote before it asks: when
 * we have granted its pre-vote, or when it has run past a vote of ours. Returns the term of that vote, or 0. For a
 * pre-vote this is asked after the core has seen it, and otherwise before. */
uint64_t election_term_ahead(const struct election *e, const struct raft_request_vote *args);
/* An answer to our own request arrived from `id`: whether the core shall see it. */
bool election_answer(struct election *e, uint64_t id, const struct raft_request_vote_result *args);
/* We are about to grant a pre-vote. */
void election_grants(struct election *e);
/* The process of `id` is gone. Returns whether that was our leader: then the wait is over. */
bool election_peer_dead(struct election *e, uint64_t id);

#endif
