/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/incoming.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

void incoming_init(struct incoming *in) {
    CHECK(in->border && in->first && in->writes && in->chunks && in->election && in->reads);
    queue_init(&in->results);
    queue_init(&in->requests);
}

void incoming_connect(struct incoming *in, raft_io_recv_cb receive) {
    in->core_receive = receive;
}

/* ---- messages that wait ---- */

struct held {
    struct queue link;
    struct raft_message message; /* owns its payload and the address */
    size_t bytes;
};

static void payload_free(struct raft_message *m) {
    if (m->type == RAFT_IO_APPEND_ENTRIES && m->append_entries.entries) {
        if (m->append_entries.n_entries > 0) raft_free(m->append_entries.entries[0].batch);
        raft_free(m->append_entries.entries);
    } else if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
        raft_configuration_close(&m->install_snapshot.conf);
        raft_free(m->install_snapshot.data.base);
    }
}

static void held_free(struct held *held) { /* its payload is somebody else's by now */
    raft_free((void *)held->message.server_address);
    raft_free(held);
}

static void held_drop(struct held *held) {
    payload_free(&held->message);
    held_free(held);
}

static size_t payload_bytes(const struct raft_message *m) {
    size_t bytes = m->type == RAFT_IO_INSTALL_SNAPSHOT ? m->install_snapshot.data.len : 0;
    for (unsigned i = 0; m->type == RAFT_IO_APPEND_ENTRIES && i < m->append_entries.n_entries; i++)
        bytes += m->append_entries.entries[i].buf.len;
    return bytes;
}

/* Takes the payload, or frees it when there is no memory: the peer sends again. */
static struct held *held_new(struct incoming *in, const struct raft_message *m) {
    size_t len = strlen(m->server_address) + 1;
    struct held *held = raft_malloc(sizeof *held);
    char *address = raft_malloc(len);
    if (!held || !address) {
        raft_free(held);
        raft_free(address);
        struct raft_message copy = *m;
        payload_free(&copy);
        in->border->count.held_dropped++;
        return NULL;
    }
    memcpy(address, m->server_address, len);
    *held = (struct held){.message = *m, .bytes = payload_bytes(m)};
    held->message.server_address = address;
    return held;
}

static struct held *first_of(const struct queue *q) {
    return queue_empty(q) ? NULL : QUEUE_ENTRY(q->next, struct held, link);
}

static struct held *take_result(struct incoming *in) {
    struct held *held = first_of(&in->results);
    CHECK(held && in->result_count > 0);
    queue_remove(&held->link);
    in->result_count--;
    return held;
}

static struct held *take_request(struct incoming *in) {
    struct held *held = first_of(&in->requests);
    CHECK(held && in->request_count > 0 && in->request_bytes >= held->bytes);
    queue_remove(&held->link);
    in->request_count--;
    in->request_bytes -= held->bytes;
    return held;
}

void incoming_clear(struct incoming *in) {
    while (!queue_empty(&in->results))
        held_drop(take_result(in));
    while (!queue_empty(&in->requests))
        held_drop(take_request(in));
    if (in->timeout_now) held_drop(in->timeout_now);
    in->timeout_now = NULL;
}

bool incoming_holds_install(const struct incoming *in) {
    for (const struct queue *q = in->requests.next; q != &in->requests; q = q->next)
        if (QUEUE_ENTRY(q, struct held, link)->message.type == RAFT_IO_INSTALL_SNAPSHOT) return true;
    return false;
}

/* ---- into the core ---- */

static void deliver(struct incoming *in, struct raft_message *m, const struct border_request *request) {
    border_enter(in->border, request);
    in->core_receive(in->border->outer, m);
    border_leave(in->border);
}

/* ---- AppendEntries and InstallSnapshot ---- */

static uint64_t request_term(const struct raft_message *m) {
    return m->type == RAFT_IO_APPEND_ENTRIES ? m->append_entries.term : m->install_snapshot.term;
}

/* WRITES_FIRST: last_stored is counted up, not set. An entry that is truncated and put back while its first write is
 * still under way would be counted twice, and its completion would be answered in the name of the wrong leader. */
static bool request_waits(const struct incoming *in, const struct raft_message *m) {
    uint64_t oldest = writes_oldest_term(in->writes);
    return oldest != 0 && oldest < request_term(m);
}

static void hold_request(struct incoming *in, const struct raft_message *m) {
    struct held *held = held_new(in, m);
    if (!held) return;
    bool bytes_fit = in->request_count == 0 || in->request_bytes + held->bytes <= GUARD_HELD_BYTES;
    if (in->request_count == GUARD_HELD_MAX || !bytes_fit) {
        held_drop(held);
        in->border->count.held_dropped++;
        return;
    }
    queue_push(&in->requests, &held->link);
    in->request_count++;
    in->request_bytes += held->bytes;
    in->border->count.requests_held++;
}

/* TRIM: a follower that has compacted the beginning of its log takes "not in my log" for "new", and appends those
 * entries again at its tail. Up to our snapshot everything is committed, so the sender has the same entries. */
static void trim(struct border *b, struct raft_append_entries *args) {
    uint64_t from = core_snapshot_index(b->core);
    if (!CORRECTS(TRIM) || args->prev_log_index >= from || args->term < core_term(b->core)) return;
    uint64_t below = from - args->prev_log_index;
    unsigned drop = below < args->n_entries ? (unsigned)below : args->n_entries;
    if (drop > 0 && drop == args->n_entries) {
        raft_free(args->entries[0].batch); /* the core would not know of it any more */
        raft_free(args->entries);
        args->entries = NULL;
    } else if (drop > 0) {
        memmove(args->entries, args->entries + drop, (args->n_entries - drop) * sizeof *args->entries);
    }
    args->n_entries -= drop;
    args->prev_log_index = from;
    args->prev_log_term = core_term_at(b->core, from);
    b->count.requests_trimmed++;
}

/* PENDING_CHANGE: where the core would truncate, if an uncommitted change of members is at or after that place; else
 * 0. The core would roll back to a configuration that may be compacted already, and not at all after a restart. */
static uint64_t cuts_change(const struct incoming *in, const struct raft_append_entries *args) {
    const struct raft *core = in->border->core;
    uint64_t change = writes_change_index(in->writes), commit = core_commit_index(core), prev = args->prev_log_index;
    CHECK(args->n_entries == 0 || args->entries);
    if (!CORRECTS(PENDING_CHANGE) || args->term < core_term(core) || change <= commit) return 0;
    if (prev > 0 && core_term_at(core, prev) != args->prev_log_term) return 0;
    for (unsigned i = 0; i < args->n_entries; i++) {
        uint64_t index = prev + 1 + i, term = core_term_at(core, index);
        if (term == 0) return 0;
        if (term != args->entries[i].term) return index <= change && index > commit ? index : 0;
    }
    return 0;
}

/* PENDING_CHANGE: whether we have the snapshot's last entry with another, higher term. The core would take it for an
 * entry that it has already, say so, and refuse everything that follows until another leads. Ours is not committed. */
static bool contradicts_install(const struct border *b, const struct raft_install_snapshot *args) {
    if (!CORRECTS(PENDING_CHANGE) || args->term < core_term(b->core)) return false;
    return args->last_index > core_commit_index(b->core) && core_term_at(b->core, args->last_index) > args->last_term;
}

/* INVARIANTS: what we know of the leader of a term against what this request says. */
static bool second_leader(const struct incoming *in, const struct raft_message *m) {
    struct border *b = in->border;
    uint64_t term = request_term(m);
    if (!CORRECTS(INVARIANTS) || term != core_term(b->core)) return false;
    uint64_t known = core_leads(b->core) ? b->core->id : election_leader_of(in->election, term);
    if (known == 0 || (known == m->server_id && !core_leads(b->core))) return false;
    border_fail(b, GUARD_FATAL_BREACH, "two leaders in term %" PRIu64 ": %" PRIu64 " and %llu", term, known,
                m->server_id);
    return true;
}

/* Corrects the request, and says what the core answers then. False: the process ends instead. */
static bool request_prepare(struct incoming *in, struct raft_message *m, struct border_request *ret) {
    struct border *b = in->border;
    *ret = (struct border_request){.term = request_term(m)};
    if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
        uint64_t last = m->install_snapshot.last_index;
        if (contradicts_install(b, &m->install_snapshot)) {
            writes_cut_and_restart(in->writes, last, "they contradict the leader's snapshot");
            return false;
        }
        ret->kind = REQUEST_INSTALL;
        ret->verified = ret->commit_max = last;
        return true;
    }
    struct raft_append_entries *args = &m->append_entries;
    trim(b, args);
    uint64_t cut = cuts_change(in, args);
    if (cut != 0) {
        writes_cut_and_restart(in->writes, cut, "they include an uncommitted membership change");
        return false;
    }
    if (CORRECTS(CHUNKS)) border_clamp_commit(b, args);
    ret->kind = REQUEST_ENTRIES;
    ret->prev = args->prev_log_index;
    ret->verified = args->prev_log_index + args->n_entries;
    ret->commit_max = args->leader_commit < ret->verified ? args->leader_commit : ret->verified;
    return true;
}

static void deliver_request(struct incoming *in, struct raft_message *m) {
    const struct raft *core = in->border->core;
    struct border_request request;
    if (second_leader(in, m) || !request_prepare(in, m, &request)) {
        payload_free(m);
        return;
    }
    uint64_t from = m->server_id;
    deliver(in, m, &request);
    bool accepted = request.term == core_term(core) && core->state == RAFT_FOLLOWER;
    if (accepted) election_heard(in->election, request.term, from);
}

static void on_request(struct incoming *in, struct raft_message *m) {
    if (request_term(m) > core_term(in->border->core)) writes_release(in->writes, true);
    if (CORRECTS(WRITES_FIRST) && (!queue_empty(&in->requests) || request_waits(in, m)))
        hold_request(in, m);
    else
        deliver_request(in, m);
}

/* The core takes entries only from a leader, so the request names this node as one, until the core has returned. */
int incoming_adopt(struct incoming *in, struct raft_append_entries *entries) {
    const struct raft *core = in->border->core;
    struct raft_message m = {
        .type = RAFT_IO_APPEND_ENTRIES, .server_id = core->id, .server_address = "", .append_entries = *entries};
    struct border_request request;
    m.append_entries.leader_commit = 0;
    bool is_busy = core_leads(core) || writes_unfinished(in->writes) || !queue_empty(&in->requests);
    if (is_busy || border_silent(in->border) || !request_prepare(in, &m, &request)) {
        payload_free(&m);
        return ERR_BUSY;
    }
    request.adopted = true;
    deliver(in, &m, &request);
    if (core->state == RAFT_FOLLOWER) election_forget_leader(in->election);
    return 0;
}

/* ---- results of AppendEntries ---- */

static bool result_waits(const struct incoming *in, const struct raft_message *m) {
    return m->append_entries_result.term == core_term(in->border->core) && first_entry_missing(in->first);
}

static void deliver_result(struct incoming *in, struct raft_message *m) {
    const struct raft *core = in->border->core;
    if (core_leads(core) && m->append_entries_result.term == core_term(core))
        chunks_answered(in->chunks, m->server_id, &m->append_entries_result);
    deliver(in, m, NULL);
}

static void hold_result(struct incoming *in, const struct raft_message *m) {
    /* A held result still counts as contact, because a leader that waits for its own disk has not lost its quorum. This
     * has a time limit, so that a leader whose first write hangs steps down. */
    struct raft_progress *progress = core_progress(in->border->core, m->server_id);
    uint64_t patience = (GUARD_FIRST_PATIENCE - 1) * in->border->config->election_ms + election_fresh_ms(in->election);
    if (progress && first_entry_fresh(in->first, patience)) progress->recent_recv = true;
    struct held *held = held_new(in, m);
    if (!held) return;
    if (in->result_count == GUARD_HELD_MAX) { /* the newest say the most */
        held_drop(take_result(in));
        in->border->count.held_dropped++;
    }
    queue_push(&in->results, &held->link);
    in->result_count++;
    in->border->count.results_held++;
}

/* ---- votes and TimeoutNow ---- */

/* ONE_VOTE: libraft skips the vote-once check towards the target of a transfer. */
static bool second_vote(const struct border *b, const struct raft_request_vote *args) {
    const struct raft *core = b->core;
    return CORRECTS(ONE_VOTE) && !args->pre_vote && args->term == core_term(core) && core->voted_for != 0 &&
           core->voted_for != args->candidate_id;
}

/* A node that has lost its log may lack the configuration that made it a member. The core sees one with this node alone
 * while it looks at the request. */
static void deliver_vote_request_to_outsider(struct incoming *in, struct raft_message *m) {
    struct raft *core = in->border->core;
    const struct raft_configuration ours = core->configuration;
    struct raft_server us = {.id = core->id, .address = core->address, .role = RAFT_VOTER};
    CHECK(core->state == RAFT_FOLLOWER);
    core->configuration = (struct raft_configuration){.servers = &us, .n = 1};
    border_enter(in->border, NULL);
    in->core_receive(in->border->outer, m);
    core->configuration = ours;
    border_leave(in->border);
}

/* LEARNER_VOTES: for the core, we are a voter while it looks at the request. */
static void deliver_vote_request(struct incoming *in, struct raft_message *m) {
    const struct raft *core = in->border->core;
    struct raft_server *us = (struct raft_server *)core_member(core, core->id);
    if (!us && core->state == RAFT_FOLLOWER && border_has_lost_entries(in->border)) {
        deliver_vote_request_to_outsider(in, m);
        return;
    }
    int role = us ? us->role : RAFT_VOTER;
    if (role == RAFT_VOTER || !CORRECTS(LEARNER_VOTES)) {
        deliver(in, m, NULL);
        return;
    }
    in->border->count.learners_asked++;
    us->role = RAFT_VOTER;
    border_enter(in->border, NULL);
    in->core_receive(in->border->outer, m);
    CHECK(us == core_member(core, core->id)); /* a request for a vote leaves the configuration as it is */
    us->role = role;
    border_leave(in->border);
}

/* The core votes as if the request of `term` had come. Its answer goes to nobody. */
static void vote_ahead(struct incoming *in, const struct raft_message *m, uint64_t term) {
    struct raft_message ahead = *m;
    ahead.server_address = NULL;
    ahead.request_vote.term = term;
    ahead.request_vote.pre_vote = false;
    deliver_vote_request(in, &ahead);
}

static void vote_again(struct incoming *in, const struct raft_message *m) {
    struct raft_message again = *m;
    again.request_vote.term = core_term(in->border->core);
    again.request_vote.pre_vote = false;
    again.request_vote.disrupt_leader = true; /* after a transfer the core still names the leader of the last term */
    deliver_vote_request(in, &again);
}

static void on_vote_request(struct incoming *in, struct raft_message *m) {
    const struct raft_request_vote *args = &m->request_vote;
    if (second_vote(in->border, args)) {
        in->border->count.votes_refused++;
        return;
    }
    if (election_vote_missed(in->election, args)) {
        vote_again(in, m);
        return;
    }
    if (!election_request(in->election, args)) return;
    if (args->pre_vote) deliver_vote_request(in, m);
    uint64_t ahead = election_term_ahead(in->election, args);
    if (ahead != 0)
        vote_ahead(in, m, ahead);
    else if (!args->pre_vote)
        deliver_vote_request(in, m);
}

/* A candidate counts its own vote with the others, so that one must be durable first. */
static void on_vote_result(struct incoming *in, struct raft_message *m) {
    const struct raft_request_vote_result *result = &m->request_vote_result;
    if (result->vote_granted && result->pre_vote != raft_tribool_true) writes_store_vote(in->writes);
    if (!in->border->dead && election_answer(in->election, m->server_id, result)) deliver(in, m, NULL);
}

/* QUIET_CAMPAIGN: one that arrives while we still write would start an election on entries that are not stored. The
 * newest waits. */
static void on_timeout_now(struct incoming *in, struct raft_message *m) {
    if (!CORRECTS(QUIET_CAMPAIGN) || !writes_unfinished(in->writes)) {
        deliver(in, m, NULL);
        return;
    }
    in->border->count.ticks_withheld++;
    struct held *held = held_new(in, m);
    if (in->timeout_now) held_drop(in->timeout_now);
    in->timeout_now = held;
}

/* ---- who is heard ---- */

void incoming_introduce(struct incoming *in, const uint64_t *ids, unsigned n) {
    CHECK(n <= GUARD_INTRODUCED_MAX);
    if (n > 0) memcpy(in->introduced, ids, n * sizeof *ids);
    in->introduced_count = n;
}

/* MEMBERS_ONLY: a node that was removed, or never was a member, decides nothing. Whose entries are heard is for the
 * transport to decide: a joining node knows no member at all. */
static bool outsider(const struct incoming *in, const struct raft_message *m) {
    bool decides = m->type == RAFT_IO_REQUEST_VOTE || m->type == RAFT_IO_REQUEST_VOTE_RESULT ||
                   m->type == RAFT_IO_TIMEOUT_NOW || m->type == GUARD_IO_READ;
    if (!decides || !CORRECTS(MEMBERS_ONLY) || core_member(in->border->core, m->server_id)) return false;
    for (unsigned i = 0; i < in->introduced_count; i++)
        if (in->introduced[i] == m->server_id) return false;
    in->border->count.outsiders_ignored++;
    return true;
}

static struct incoming_peer *peer_of(struct incoming *in, uint64_t id) {
    return border_peer(in->border, in->peers, sizeof *in->peers, id);
}

int64_t incoming_silence_ms(struct incoming *in, uint64_t id) {
    const struct incoming_peer *peer = peer_of(in, id);
    return peer && peer->heard ? (int64_t)(border_now(in->border) - peer->heard_ms) : -1;
}

void incoming_receive(struct incoming *in, struct raft_message *m) {
    if (border_silent(in->border)) {
        payload_free(m);
        return;
    }
    struct incoming_peer *peer = peer_of(in, m->server_id);
    if (peer) *peer = (struct incoming_peer){.id = peer->id, .heard = true, .heard_ms = border_now(in->border)};
    if (outsider(in, m)) return; /* none of these types holds memory */
    switch (m->type) {
    case RAFT_IO_APPEND_ENTRIES:
    case RAFT_IO_INSTALL_SNAPSHOT:
        on_request(in, m);
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        if (result_waits(in, m))
            hold_result(in, m);
        else
            deliver_result(in, m);
        break;
    case RAFT_IO_REQUEST_VOTE:
        on_vote_request(in, m);
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        on_vote_result(in, m);
        break;
    case RAFT_IO_TIMEOUT_NOW:
        on_timeout_now(in, m);
        break;
    case GUARD_IO_PROBE:
    case GUARD_IO_PROBE_RESULT:
    case GUARD_IO_READ:
    case GUARD_IO_READ_RESULT:
        read_index_message(in->reads, m);
        break;
    default:
        deliver(in, m, NULL);
        break;
    }
}

bool incoming_deliver(struct incoming *in) {
    struct held *held = first_of(&in->results);
    if (held && !result_waits(in, &held->message)) {
        held = take_result(in);
        deliver_result(in, &held->message);
        held_free(held);
        return true;
    }
    held = first_of(&in->requests);
    if (held && !request_waits(in, &held->message)) {
        held = take_request(in);
        deliver_request(in, &held->message);
        held_free(held);
        return true;
    }
    held = in->timeout_now;
    if (held && !writes_unfinished(in->writes)) {
        in->timeout_now = NULL;
        deliver(in, &held->message, NULL);
        held_free(held);
        return true;
    }
    return false;
}
