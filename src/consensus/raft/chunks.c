/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/chunks.h"

#include "base/check.h"

#define REFILL (GUARD_WINDOW_BYTES / 2u) /* what waits goes on when less than this is unanswered */

static struct chunk_peer *peer_of(struct chunks *c, uint64_t id) {
    return border_peer(c->border, c->peers, sizeof *c->peers, id);
}

static void reset(const struct chunks *c, struct chunk_peer *peer) {
    peer->term = core_term(c->border->core);
    peer->waiting = false;
    peer->end = 0;
    peer->first = peer->count = 0;
    peer->window = 0;
}

/* How many entries from `first` on go into one message. A longer entry travels alone. */
static unsigned chunk_size(const struct raft_append_entries *args, unsigned first, size_t *ret_bytes) {
    size_t bytes = 0;
    unsigned n = 0;
    while (first + n < args->n_entries) {
        size_t len = args->entries[first + n].buf.len;
        if (n > 0 && bytes + len > GUARD_MESSAGE_BYTES) break;
        bytes += len;
        n++;
    }
    *ret_bytes = bytes;
    return n;
}

/* Sends entries [first, first + n) of `message`. Non-zero: they were not sent. */
static int send_entries(struct chunks *c, const struct raft_message *message, unsigned first, unsigned n) {
    struct raft_message m = *message;
    struct raft_append_entries *args = &m.append_entries;
    CHECK(first + n <= args->n_entries);
    if (first > 0) {
        args->prev_log_index += first;
        args->prev_log_term = args->entries[first - 1].term;
    }
    args->entries = n == 0 ? NULL : args->entries + first;
    args->n_entries = n;
    border_clamp_commit(c->border, args);
    return border_send(c->border, &m);
}

/* A heartbeat at the last entry sent, instead of what the core wanted to send. */
static void send_waiting(struct chunks *c, struct chunk_peer *peer, struct raft_progress *progress,
                         const struct raft_message *message) {
    uint64_t now = border_now(c->border);
    bool due = now - peer->sent_ms >= c->border->config->heartbeat_ms / 2;
    if (message->append_entries.n_entries > 0 && !due) return;
    uint64_t term = core_term_at(c->border->core, peer->end);
    if (term == 0) { /* a snapshot has overtaken the chunks: begin again from what is known */
        progress->state = PROGRESS_PROBE;
        progress->next_index = progress->match_index + 1;
        reset(c, peer);
        return;
    }
    struct raft_message m = *message;
    m.append_entries.prev_log_index = peer->end;
    m.append_entries.prev_log_term = term;
    m.append_entries.n_entries = 0;
    peer->sent_ms = now;
    send_entries(c, &m, 0, 0);
}

static void send_chunks(struct chunks *c, struct chunk_peer *peer, const struct raft_message *message) {
    const struct raft_append_entries *args = &message->append_entries;
    unsigned first = 0;
    /* The core went back (a refusal in between): what was in flight is lost, and so are the answers to it. */
    if (args->prev_log_index != peer->end) reset(c, peer);
    peer->sent_ms = border_now(c->border);
    peer->end = args->prev_log_index;
    while (first < args->n_entries) {
        size_t bytes;
        unsigned n = chunk_size(args, first, &bytes);
        bool room = peer->window == 0 || peer->window + bytes <= GUARD_WINDOW_BYTES;
        if (!room || peer->count == CHUNKS_MAX) break;
        if (send_entries(c, message, first, n) != 0) break; /* the peer's queue is full */
        if (first > 0) c->border->count.chunks++;
        first += n;
        peer->end = args->prev_log_index + first;
        peer->chunks[(peer->first + peer->count++) % CHUNKS_MAX] = (struct chunk){.end = peer->end, .bytes = bytes};
        peer->window += bytes;
    }
    peer->waiting = first < args->n_entries;
    if (first == 0) send_entries(c, message, 0, 0);
}

int chunks_send(struct chunks *c, const struct raft_message *message) {
    struct border *b = c->border;
    struct chunk_peer *peer = peer_of(c, message->server_id);
    struct raft_progress *progress = core_progress(b->core, message->server_id);
    CHECK(message->type == RAFT_IO_APPEND_ENTRIES);
    if (!CORRECTS(CHUNKS)) return border_send(b, message);
    if (!peer || !progress) {
        border_send(b, message);
        return 0;
    }
    bool pipeline = progress->state == PROGRESS_PIPELINE;
    if (peer->term != core_term(b->core) || !pipeline) reset(c, peer);
    if (!pipeline) { /* where the peer is can only be guessed, so one message is enough */
        size_t bytes;
        peer->sent_ms = border_now(b);
        send_entries(c, message, 0, chunk_size(&message->append_entries, 0, &bytes));
    } else if (peer->waiting && message->append_entries.prev_log_index > peer->end) {
        send_waiting(c, peer, progress, message);
    } else {
        send_chunks(c, peer, message);
    }
    return 0;
}

/* Sends an empty request at the known match, which the follower answers at once. Under load the core sends only
 * requests with entries, whose answers wait for the disk. So a follower whose disk stalls for an election timeout would
 * look dead, and the leader would step down. */
void chunks_tick(struct chunks *c) {
    struct border *b = c->border;
    const struct raft_configuration *members = core_members(b->core);
    uint64_t now = border_now(b);
    if (!core_leads(b->core) || !CORRECTS(CHUNKS)) return;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        struct chunk_peer *peer = peer_of(c, server->id);
        if (!peer || peer->term != core_term(b->core) || peer->count == 0) continue;
        uint64_t match = core_progress(b->core, server->id)->match_index, term = core_term_at(b->core, match);
        if (term == 0 || now - peer->empty_ms < b->config->heartbeat_ms) continue;
        peer->empty_ms = now;
        struct raft_message m = {.type = RAFT_IO_APPEND_ENTRIES, .server_id = server->id};
        m.server_address = server->address;
        m.append_entries = (struct raft_append_entries){.term = core_term(b->core),
                                                        .prev_log_index = match,
                                                        .prev_log_term = term,
                                                        .leader_commit = core_commit_index(b->core)};
        send_entries(c, &m, 0, 0);
    }
}

void chunks_answered(struct chunks *c, uint64_t id, const struct raft_append_entries_result *result) {
    const struct raft *core = c->border->core;
    struct chunk_peer *peer = peer_of(c, id);
    struct raft_progress *progress = core_progress(core, id);
    if (!CORRECTS(CHUNKS) || result->rejected > 0 || !peer || !progress || peer->term != core_term(core)) return;
    while (peer->count > 0 && peer->chunks[peer->first].end <= result->last_log_index) {
        CHECK(peer->window >= peer->chunks[peer->first].bytes);
        peer->window -= peer->chunks[peer->first].bytes;
        peer->first = (peer->first + 1) % CHUNKS_MAX;
        peer->count--;
    }
    CHECK(peer->count > 0 || peer->window == 0);
    if (!peer->waiting || progress->state != PROGRESS_PIPELINE || peer->window >= REFILL) return;
    if (core_term_at(core, peer->end) == 0) return; /* send_waiting finds out */
    peer->waiting = false;
    if (progress->next_index > peer->end + 1) progress->next_index = peer->end + 1;
}

size_t chunks_window(struct chunks *c, uint64_t id) {
    const struct chunk_peer *peer = peer_of(c, id);
    return peer ? peer->window : 0;
}
