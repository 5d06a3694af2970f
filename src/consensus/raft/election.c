/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/election.h"

#include "base/check.h"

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

static unsigned spread(const struct election *e) {
    const struct guard_config *config = e->border->config;
    return rank(e) * GUARD_RANK_MS + (unsigned)(config->rng(config->ctx) % (GUARD_JITTER_MS + 1));
}

unsigned election_timeout(struct election *e) {
    return e->border->config->election_ms + spread(e);
}

/* The running timer of a follower was set when the state began, perhaps before this leader was known. */
static void refresh_timer(struct election *e) {
    struct raft *core = e->border->core;
    if (core->state != RAFT_FOLLOWER) return;
    if (e->hurry && core->follower_state.current_leader.id != 0) {
        e->hurry = false;
        e->timer_leader = 0;
    }
    bool same = e->timer_leader == e->last_leader && e->timer_members == core_members(core)->n &&
                e->timer_config == core_members_index(core);
    if (same || e->hurry) return;
    e->timer_leader = e->last_leader;
    e->timer_members = core_members(core)->n;
    e->timer_config = core_members_index(core);
    core->follower_state.randomized_election_timeout = election_timeout(e);
}

/* ---- giving way ---- */

/* Two simultaneous candidates would both win the pre-vote and then split the votes, which costs a timeout. So a
 * candidate ignores one of higher rank whose log is no better, and a node that grants a pre-vote yields briefly. Both
 * stop GUARD_DEFER_MAX_MS after the first time, so that nobody yields for ever to a node that cannot win. */
static bool may_defer(struct election *e) {
    uint64_t now = border_now(e->border);
    if (!e->deferring) {
        e->deferring = true;
        e->defer_since_ms = now;
    }
    return now - e->defer_since_ms < GUARD_DEFER_MAX_MS;
}

static void forget_leader(struct raft *core) {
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
    if (border_now(e->border) - core->election_timer_start < e->border->config->election_ms) return;
    forget_leader(core);
    e->border->count.leaders_doubted++;
}

bool election_request(struct election *e, const struct raft_request_vote *args) {
    const struct raft *core = e->border->core;
    doubt_leader(e);
    if (!args->pre_vote || core->state != RAFT_CANDIDATE || args->candidate_id < core->id) return true;
    uint64_t last = core_last_index(core), term = core_term_at(core, last);
    bool better = args->last_log_term > term || (args->last_log_term == term && args->last_log_index > last);
    if (better || args->term > core_term(core) + 1 || !may_defer(e)) return true;
    e->border->count.votes_deferred++;
    return false;
}

bool election_answer(const struct election *e, const struct raft_request_vote_result *args) {
    const struct raft *core = e->border->core;
    bool ours = core->state == RAFT_CANDIDATE && core->candidate_state.in_pre_vote;
    return !ours || args->pre_vote != raft_tribool_true || border_now(e->border) >= e->yield_until_ms;
}

void election_grants(struct election *e) {
    struct raft *core = e->border->core;
    uint64_t now = border_now(e->border);
    if (core_leads(core) || !may_defer(e)) return;
    e->border->count.votes_deferred++;
    e->yield_until_ms = now + GUARD_YIELD_MS;
    if (core->state != RAFT_FOLLOWER) return;
    unsigned timeout = core->follower_state.randomized_election_timeout;
    if (core->election_timer_start + timeout >= now + GUARD_YIELD_MS) return;
    core->follower_state.randomized_election_timeout = (unsigned)(now - core->election_timer_start) + GUARD_YIELD_MS;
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

bool election_settle(struct election *e) {
    struct raft *core = e->border->core;
    if (core_leads(core)) election_heard(e, core_term(core), core->id);
    struct guard_view view = view_of(e);
    if (view.leader_id != 0) {
        e->last_leader = view.leader_id;
        e->cause = core_leads(core) ? "it had led before, and had lost its majority" : "the last leader was silent";
        e->deferring = false;
        e->yield_until_ms = 0;
    }
    if (core->state == RAFT_CANDIDATE && core->candidate_state.disrupt_leader) e->cause = "the last leader handed over";
    view.cause = e->cause;
    if (core->state != RAFT_FOLLOWER) e->hurry = false;
    /* A split vote: the core would wait a whole election timeout before the next round. */
    if (view.role == GUARD_CANDIDATE && (e->view.role != GUARD_CANDIDATE || e->view.term != view.term))
        core->candidate_state.randomized_election_timeout = e->border->config->election_ms / 2 + spread(e);
    refresh_timer(e);
    bool same = view.role == e->view.role && view.term == e->view.term;
    if (same && view.leader_id == e->view.leader_id) return false;
    if (!same) e->since_ms = border_now(e->border);
    e->view = view;
    return true;
}

const struct guard_view *election_view(const struct election *e) {
    return &e->view;
}

bool election_peer_dead(struct election *e, uint64_t id) {
    struct raft *core = e->border->core;
    if (id == 0 || core->state != RAFT_FOLLOWER || core->follower_state.current_leader.id != id) return false;
    forget_leader(core);
    core->follower_state.randomized_election_timeout = spread(e);
    core->election_timer_start = border_now(e->border);
    e->hurry = true;
    e->cause = "the process of the last leader ended";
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

void election_tick(struct election *e) {
    const struct raft *core = e->border->core;
    if (core->state != RAFT_CANDIDATE || !core->candidate_state.votes) return;
    uint64_t now = border_now(e->border);
    /* Two followers last heard from their leader a moment apart, so the first rounds come close after one another. */
    bool fresh = now - e->since_ms <= GUARD_VOTE_REPEAT_MS;
    if (now - e->asked_ms >= (fresh ? GUARD_TICK_MS : GUARD_VOTE_REPEAT_MS)) repeat_requests(e);
}
