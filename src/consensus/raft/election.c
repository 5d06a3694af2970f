/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/election.h"

#include <limits.h>

#include "base/check.h"

#define WON_AFTER_MAX_MS (4u * WAITS_PACE_MAX_MS)

/* When the last leader was ourselves we come last: we have just failed to lead. */
static unsigned rank(const struct election *e) {
    const struct raft *core = e->border->core;
    unsigned below = 0, others = 0;
    for (unsigned i = 0; i < core_members(core)->n; i++) {
        const struct raft_server *server = &core_members(core)->servers[i];
        if (server->role != RAFT_VOTER || server->id == e->last_leader || server->id == core->id) continue;
        others++;
        if (server->id < core->id) below++;
    }
    return e->last_leader == core->id ? others : below;
}

/* A step lets the request of one rank reach the next before that begins. */
static unsigned spread(const struct election *e) {
    unsigned step = GUARD_RANK_MS + e->border->waits->round_trip_ms / 2;
    return rank(e) * step + (unsigned)(e->random % (GUARD_JITTER_MS + 1));
}

static unsigned timeout(const struct election *e) {
    return waits_election_ms(e->border->waits);
}

static uint64_t timer_start(const struct election *e) {
    uint64_t start = e->border->core->election_timer_start, stored = e->border->disk->vote_ms;
    return stored > start ? stored : start;
}

void election_timer_begins(struct election *e) {
    e->random = e->border->config->rng(e->border->config->ctx);
}

unsigned election_fresh_ms(const struct election *e) {
    return timeout(e) + 2 * e->won_after_ms;
}

static void wind_follower(struct election *e) {
    struct raft *core = e->border->core;
    uint64_t end = core->election_timer_start + (e->hurry ? 0 : timeout(e)) + spread(e);
    if (end < e->yield_until_ms) end = e->yield_until_ms;
    core->follower_state.randomized_election_timeout = (unsigned)(end - core->election_timer_start);
}

/* After a lost round the core would raise its term at once. That costs every voter a write and discards the votes that
 * are on their way, and a candidate that is cut off would depose the next leader with that term. */
static void wind_candidate(struct election *e) {
    struct raft *core = e->border->core;
    unsigned *ms = &core->candidate_state.randomized_election_timeout;
    if (core->candidate_state.in_pre_vote) {
        *ms = timeout(e) + spread(e);
        return;
    }
    unsigned wait = waits_votes_ms(e->border->waits, e->lost, e->random >> 8) + spread(e);
    bool over = border_now(e->border) - core->election_timer_start >= wait;
    *ms = over ? 0 : UINT_MAX; /* the core reads the clock a moment later, and must not decide otherwise */
    if (!over) return;
    e->lost++;
    core->candidate_state.in_pre_vote = true;
    core->candidate_state.disrupt_leader = false;
}

void election_wind(struct election *e, bool fresh) {
    struct raft *core = e->border->core;
    core->election_timer_start = timer_start(e);
    raft_set_election_timeout(core, core_leads(core) && fresh ? election_fresh_ms(e) : timeout(e));
    if (core->state == RAFT_FOLLOWER) wind_follower(e);
    if (core->state == RAFT_CANDIDATE) wind_candidate(e);
}

/* ---- giving way ---- */

/* Two simultaneous candidates would both win the pre-vote and then split the votes, which costs a timeout. So a
 * candidate ignores one of higher rank whose log is no better, and a node that grants a pre-vote yields briefly. Both
 * stop GUARD_DEFER_MAX_MS and a few round trips after the first time, so that nobody yields for ever to a node that
 * cannot win. */
static bool may_defer(struct election *e) {
    uint64_t now = border_now(e->border);
    if (!e->deferring) {
        e->deferring = true;
        e->defer_since_ms = now;
    }
    return now - e->defer_since_ms < GUARD_DEFER_MAX_MS + 2 * e->border->waits->round_trip_ms;
}

void election_forget_leader(struct election *e) {
    struct raft *core = e->border->core;
    CHECK(core->state == RAFT_FOLLOWER);
    raft_free(core->follower_state.current_leader.address);
    core->follower_state.current_leader.address = NULL;
    core->follower_state.current_leader.id = 0;
}

/* The core denies every vote while it knows a leader, and it knows one until its own timer runs out. By rank that is
 * later than the timer of the node that asks, so the first round of requests would always be in vain. A vote must be
 * denied only for a leader that was heard within the election timeout itself (Raft, 4.2.3). */
static void doubt_leader(struct election *e) {
    struct raft *core = e->border->core;
    if (core->state != RAFT_FOLLOWER || core->follower_state.current_leader.id == 0) return;
    if (border_now(e->border) - timer_start(e) < timeout(e)) return;
    election_forget_leader(e);
    e->border->count.leaders_doubted++;
}

/* We have voted for another within the last `ms`, and have not heard who has won. */
static bool awaits_winner(const struct election *e, unsigned ms) {
    const struct raft *core = e->border->core;
    if (core->state != RAFT_FOLLOWER || core->voted_for == 0 || core->voted_for == core->id) return false;
    if (election_leader_of(e, core_term(core)) != 0) return false;
    return e->border->disk->vote_ms != 0 && border_now(e->border) - e->border->disk->vote_ms < ms;
}

bool election_vote_missed(const struct election *e, const struct raft_request_vote *args) {
    const struct raft *core = e->border->core;
    bool next = args->pre_vote && args->candidate_id == core->voted_for && args->term == core_term(core) + 1;
    return next && awaits_winner(e, waits_votes_ms(e->border->waits, 0, 0));
}

bool election_request(struct election *e, const struct raft_request_vote *args) {
    const struct raft *core = e->border->core;
    e->granted = false;
    doubt_leader(e);
    /* Pre-votes pile up while a slow disk stores a vote. Granting them would depose the leader that it makes. */
    if (args->pre_vote && args->candidate_id != core->voted_for && awaits_winner(e, timeout(e))) return false;
    if (!args->pre_vote || core->state != RAFT_CANDIDATE || args->candidate_id < core->id) return true;
    uint64_t last = core_last_index(core), term = core_term_at(core, last);
    bool better = args->last_log_term > term || (args->last_log_term == term && args->last_log_index > last);
    if (better || args->term > core_term(core) + 1 || !may_defer(e)) return true;
    e->border->count.votes_deferred++;
    return false;
}

uint64_t election_term_ahead(const struct election *e, const struct raft_request_vote *args) {
    const struct raft *core = e->border->core;
    if (args->term <= core_term(core) || !waits_too_hasty(e->border->waits, args->candidate_id)) return 0;
    if (args->pre_vote) return e->granted ? args->term : 0;
    bool ran_past = core->voted_for == args->candidate_id && election_leader_of(e, core_term(core)) == 0;
    return ran_past ? args->term + 1 : 0;
}

/* Notes the vote of `id`, and returns whether we have a majority with it. */
static bool vote_count(struct election *e, uint64_t id) {
    const struct raft *core = e->border->core;
    unsigned place = 0, votes = 0;
    for (unsigned i = 0; i < core_members(core)->n; i++) {
        const struct raft_server *server = &core_members(core)->servers[i];
        if (server->role != RAFT_VOTER) continue;
        if (server->id == id || server->id == core->id) e->votes |= 1u << place;
        votes += e->votes >> place++ & 1;
    }
    return votes > place / 2;
}

/* We are still a candidate of that term, with the same log and the same voters. Only the core has stopped counting. */
static void round_resume(struct election *e) {
    struct raft *core = e->border->core;
    core->candidate_state.in_pre_vote = false;
    for (unsigned place = 0; place < core_voters(core); place++)
        core->candidate_state.votes[place] = e->votes >> place & 1;
}

bool election_answer(struct election *e, uint64_t id, const struct raft_request_vote_result *args) {
    const struct raft *core = e->border->core;
    if (core->state != RAFT_CANDIDATE) return true;
    if (args->pre_vote == raft_tribool_true)
        return !core->candidate_state.in_pre_vote || border_now(e->border) >= e->yield_until_ms;
    bool vote = args->vote_granted && args->term == e->stood_term && args->term == core_term(core);
    if (vote && vote_count(e, id) && core->candidate_state.in_pre_vote) round_resume(e);
    return true;
}

void election_grants(struct election *e) {
    e->granted = true;
    if (core_leads(e->border->core) || !may_defer(e)) return;
    e->border->count.votes_deferred++;
    e->yield_until_ms = border_now(e->border) + GUARD_YIELD_MS + 3 * e->border->waits->round_trip_ms / 2;
}

/* ---- who leads ---- */

void election_heard(struct election *e, uint64_t term, uint64_t id) {
    e->leader_term = term;
    e->leader_id = id;
}

uint64_t election_leader_of(const struct election *e, uint64_t term) {
    return e->leader_term == term ? e->leader_id : 0;
}

static struct guard_view view_of(const struct election *e) {
    const struct raft *core = e->border->core;
    struct guard_view view = {.role = GUARD_UNAVAILABLE, .term = core_term(core)};
    if (core->state == RAFT_FOLLOWER) {
        view.role = GUARD_FOLLOWER;
        /* The core keeps the leader of an older term when it only learns of a newer term. */
        if (core->follower_state.current_leader.id != 0 && e->leader_term == view.term)
            view.leader_id = core->follower_state.current_leader.id;
    } else if (core->state == RAFT_CANDIDATE) {
        view.role = core->candidate_state.in_pre_vote ? GUARD_PRE_CANDIDATE : GUARD_CANDIDATE;
    } else if (core_leads(core)) {
        view.role = GUARD_LEADER;
        view.leader_id = core->id;
    }
    return view;
}

static void follow_candidacy(struct election *e, const struct guard_view *view) {
    uint64_t now = border_now(e->border);
    if (view->role == GUARD_CANDIDATE && e->stood_term != view->term) {
        e->stood_term = view->term;
        e->stood_ms = now;
        e->votes = 0;
    } else if (view->role != GUARD_CANDIDATE && view->role != GUARD_PRE_CANDIDATE) {
        uint64_t took = e->stood_term == view->term ? now - e->stood_ms : 0;
        e->won_after_ms = took < WON_AFTER_MAX_MS ? (unsigned)took : WON_AFTER_MAX_MS;
        e->stood_term = 0;
    }
}

bool election_settle(struct election *e) {
    struct raft *core = e->border->core;
    if (core_leads(core)) election_heard(e, core_term(core), core->id);
    struct guard_view view = view_of(e);
    if (view.leader_id != 0) {
        e->last_leader = view.leader_id;
        e->cause = core_leads(core) ? ELECTION_QUORUM_LOST : ELECTION_SILENCE;
        e->deferring = false;
        e->yield_until_ms = 0;
        e->lost = 0;
    }
    if (core->state == RAFT_CANDIDATE && core->candidate_state.disrupt_leader) e->cause = ELECTION_TRANSFER;
    view.cause = e->cause;
    bool same = view.role == e->view.role && view.term == e->view.term;
    if (!same || view.leader_id != 0) e->hurry = false;
    if (same && view.leader_id == e->view.leader_id) return false;
    if (view.term != e->view.term) e->deferring = false;
    if (!same) {
        follow_candidacy(e, &view);
        e->since_ms = border_now(e->border);
        e->repeats = 0;
    }
    e->view = view;
    return true;
}

const struct guard_view *election_view(const struct election *e) {
    return &e->view;
}

bool election_peer_dead(struct election *e, uint64_t id) {
    struct raft *core = e->border->core;
    if (id == 0 || core->state != RAFT_FOLLOWER || core->follower_state.current_leader.id != id) return false;
    election_forget_leader(e);
    election_timer_begins(e);
    core->election_timer_start = border_now(e->border);
    e->hurry = true;
    e->cause = ELECTION_CONNECTION_LOST;
    e->border->count.leaders_forgotten++;
    return true;
}

/* ---- asking for votes ---- */

void election_asks(struct election *e) {
    e->asked_ms = border_now(e->border);
}

/* The same request once more to every voter that has not granted. So a lost message, or a voter that still believed in
 * the leader, costs a moment instead of an election timeout. Answering a request twice changes nothing. */
static void repeat_requests(struct election *e) {
    const struct raft *core = e->border->core;
    bool pre_vote = core->candidate_state.in_pre_vote;
    struct raft_message m = {.type = RAFT_IO_REQUEST_VOTE};
    m.request_vote = (struct raft_request_vote){
        .term = core_term(core) + (pre_vote ? 1 : 0),
        .candidate_id = core->id,
        .last_log_index = core_last_index(core),
        .last_log_term = core_term_at(core, core_last_index(core)),
        .disrupt_leader = core->candidate_state.disrupt_leader,
        .pre_vote = pre_vote,
    };
    unsigned voter = 0; /* place in the votes array */
    for (unsigned i = 0; i < core_members(core)->n; i++) {
        const struct raft_server *server = &core_members(core)->servers[i];
        if (server->role != RAFT_VOTER) continue;
        if (server->id != core->id && !core->candidate_state.votes[voter]) {
            m.server_id = server->id;
            m.server_address = server->address;
            border_send(e->border, &m);
            e->border->count.votes_repeated++;
        }
        voter++;
    }
    election_asks(e);
}

/* Two followers last heard from their leader a moment apart, so the first pre-votes come close after one another. A
 * request for a vote is repeated only when its answer is overdue, because an older program stores its vote anew for
 * each one, after four syncs for the first. */
static uint64_t repeat_due_ms(const struct election *e) {
    const struct waits *w = e->border->waits;
    if (!e->border->core->candidate_state.in_pre_vote) {
        unsigned doublings = e->repeats < WAITS_DOUBLINGS_MAX ? e->repeats : WAITS_DOUBLINGS_MAX;
        return e->asked_ms + ((GUARD_VOTE_REPEAT_MS + w->round_trip_ms + 5 * w->sync_ms) << doublings);
    }
    return e->asked_ms + (e->asked_ms < e->since_ms + GUARD_VOTE_REPEAT_MS ? GUARD_TICK_MS : GUARD_VOTE_REPEAT_MS);
}

void election_tick(struct election *e) {
    const struct raft *core = e->border->core;
    if (core->state != RAFT_CANDIDATE || !core->candidate_state.votes) return;
    if (border_now(e->border) < repeat_due_ms(e)) return;
    repeat_requests(e);
    e->repeats++;
}
