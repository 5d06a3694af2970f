/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/outgoing.h"

#include "base/check.h"

struct owed {
    struct raft_io_send *req;
    raft_io_send_cb cb;
    int status;
};

static void owe(struct outgoing *o, struct raft_io_send *req, raft_io_send_cb cb, int status) {
    if (!cb) return;
    if (o->owed_count == o->owed_cap) {
        size_t cap = o->owed_cap == 0 ? 32 : 2 * o->owed_cap;
        struct owed *owed = raft_realloc(o->owed, cap * sizeof *owed);
        CHECK(owed);
        o->owed = owed;
        o->owed_cap = cap;
    }
    o->owed[o->owed_count++] = (struct owed){.req = req, .cb = cb, .status = status};
}

bool outgoing_owes(const struct outgoing *o) {
    return o->owed_count > 0;
}

void outgoing_flush(struct outgoing *o) {
    CHECK(!o->border->inside);
    for (size_t i = 0; i < o->owed_count; i++) {
        struct owed owed = o->owed[i];
        owed.cb(owed.req, owed.status);
    }
    o->owed_count = 0;
}

void outgoing_free(struct outgoing *o) {
    raft_free(o->owed);
    o->owed = NULL;
}

/* ---- results of AppendEntries ---- */

/* CONFLICT_HINT: the index before the whole conflicting term. What is committed cannot conflict. */
static uint64_t hint(const struct border *b, uint64_t last) {
    const struct raft *core = b->core;
    uint64_t at = b->request.prev < last ? b->request.prev : last;
    uint64_t term = core_term_at(core, at);
    if (at < b->request.prev || term == 0) return last; /* nothing there: the end of our log is the best we know */
    uint64_t compacted = core_first_index(core) - 1, commit = core_commit_index(core);
    uint64_t floor = commit > compacted ? commit : compacted;
    while (at > floor && core_term_at(core, at) == term)
        at--;
    return at < last ? at : last;
}

/* TRUE_CLAIMS: how far the answer to the present request may say that our log is the leader's. */
static uint64_t claim_max(const struct border *b) {
    const struct border_request *request = &b->request;
    bool stale = request->term != core_term(b->core);
    /* The answer to a request of an older term with prev = 0 is a refusal that looks like a success. It must go out,
     * because it carries our term, but it must not claim anything. */
    if (request->kind == REQUEST_NONE || (stale && !request->late)) return 0;
    /* To a snapshot whose last entry is still being written here, the core says that it has everything. A leader that
     * believes it never goes back, so a follower that then loses the entry would be stuck. */
    return request->verified < b->disk->last ? request->verified : b->disk->last;
}

#define REFUSALS_IGNORED 10 /* A leader that heeds them needs fewer. */

/* A leader that has missed the answer to its snapshot ignores all refusals until a timeout, which grows with the file
 * and with slow disks. So the answer is repeated while our log ends there. Every leader has what is committed. */
static void install_confirm(struct outgoing *o, const struct raft_message *refusal) {
    struct border *b = o->border;
    struct raft_message m = *refusal;
    uint64_t last = m.append_entries_result.last_log_index;
    if (last == 0 || last != core_snapshot_index(b->core) || last != b->disk->last) return;
    if (last != o->refused_at) o->refusals = 0;
    o->refused_at = last;
    if (++o->refusals % REFUSALS_IGNORED != 0) return;
    m.append_entries_result.rejected = 0;
    border_send(b, &m);
}

static void send_result(struct outgoing *o, const struct raft_message *message) {
    struct border *b = o->border;
    struct raft_message m = *message;
    struct raft_append_entries_result *result = &m.append_entries_result;
    bool entries = b->request.kind == REQUEST_ENTRIES, stale = b->request.term != core_term(b->core);
    if (entries && b->request.late && stale && CORRECTS(STALE_RESULTS)) {
        b->count.results_stale++;
        return;
    }
    if (result->rejected == 0 && result->last_log_index > claim_max(b) && CORRECTS(TRUE_CLAIMS)) {
        result->last_log_index = claim_max(b);
        b->count.results_clamped++;
    } else if (result->rejected != 0 && entries && !stale && CORRECTS(CONFLICT_HINT)) {
        install_confirm(o, &m);
        uint64_t better = hint(b, result->last_log_index);
        CHECK(better <= result->last_log_index);
        if (better != result->last_log_index) b->count.rejections_hinted++;
        result->last_log_index = better;
    }
    border_send(b, &m);
}

/* ---- snapshots ---- */

/* The core owns the data until its callback. The callback can change the core's state, so it goes through
 * border_enter. */
struct snapshot_send {
    struct outgoing *outgoing;
    uint64_t peer_id;
    struct raft_io_send req;
    struct raft_io_send *core_req;
    raft_io_send_cb cb;
};

static void on_snapshot_sent(struct raft_io_send *req, int status) {
    struct snapshot_send *send = req->data;
    struct border *b = send->outgoing->border;
    chunks_set_snapshot_sending(send->outgoing->chunks, send->peer_id, false);
    border_enter(b, NULL);
    send->cb(send->core_req, status);
    border_leave(b);
    raft_free(send);
    border_settle(b);
}

static int send_snapshot(struct outgoing *o, struct raft_io_send *req, const struct raft_message *message,
                         raft_io_send_cb cb) {
    struct border *b = o->border;
    struct snapshot_send *send = raft_malloc(sizeof *send);
    if (!send) return RAFT_NOMEM;
    *send = (struct snapshot_send){.outgoing = o, .peer_id = message->server_id, .core_req = req, .cb = cb};
    send->req.data = send;
    int rc = b->inner->send(b->inner, &send->req, message, on_snapshot_sent);
    if (rc == 0)
        chunks_set_snapshot_sending(o->chunks, message->server_id, true);
    else
        raft_free(send);
    return rc;
}

/* ---- leadership transfers ---- */

/* TRANSFER_ORDER: while `send.data` is NULL, the core tries again with each result that advances the target's log. */
static void send_timeout_now(struct border *b, const struct raft_message *message) {
    struct raft_transfer *transfer = b->core->transfer;
    const struct raft_progress *progress = core_progress(b->core, message->server_id);
    CHECK(transfer && progress);
    if (CORRECTS(TRANSFER_ORDER) && progress->match_index < message->timeout_now.last_log_index) {
        transfer->send.data = NULL;
        return;
    }
    transfer->start = border_now(b); /* the election gets a full timeout */
    border_send(b, message);
}

/* ---- votes ---- */

/* LATER_TERM: a refused pre-vote carries our own term, which is always safe to tell. A candidate in an older term
 * adopts it and asks again. */
static void send_vote(struct outgoing *o, const struct raft_message *message) {
    struct raft_message m = *message;
    struct raft_request_vote_result *result = &m.request_vote_result;
    uint64_t term = core_term(o->border->core);
    bool pre_vote = result->pre_vote == raft_tribool_true;
    if (pre_vote && result->vote_granted) election_grants(o->election);
    if (pre_vote && !result->vote_granted && result->term < term && CORRECTS(LATER_TERM)) {
        result->term = term;
        o->border->count.terms_corrected++;
    }
    border_send(o->border, &m);
}

int outgoing_send(struct outgoing *o, struct raft_io_send *req, const struct raft_message *message,
                  raft_io_send_cb cb) {
    struct border *b = o->border;
    /* A write that completes after the leader was forgotten is answered to nobody. An error here would make the core
     * free the request twice and give up. */
    bool nobody = message->server_id == 0 || !message->server_address || border_silent(b) || b->request.adopted;
    if (message->type == RAFT_IO_INSTALL_SNAPSHOT)
        return nobody ? RAFT_NOCONNECTION : send_snapshot(o, req, message, cb);
    int status = 0;
    switch (nobody ? 0 : message->type) {
    case 0:
        break;
    case RAFT_IO_APPEND_ENTRIES:
        status = chunks_send(o->chunks, message);
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        send_result(o, message);
        break;
    case RAFT_IO_REQUEST_VOTE:
        election_asks(o->election);
        border_send(b, message);
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        send_vote(o, message);
        break;
    case RAFT_IO_TIMEOUT_NOW:
        send_timeout_now(b, message);
        break;
    default:
        border_send(b, message);
        break;
    }
    owe(o, req, cb, status);
    return 0;
}
