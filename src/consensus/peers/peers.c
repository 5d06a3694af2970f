/* SPDX-License-Identifier: Apache-2.0
 * See peers.h. Here: members, sending, the timer, the end. */
#include "consensus/peers/peers_private.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/rng.h"
#include "consensus/raft/guard.h"

struct peer *peers_find(struct peers *p, uint64_t id) {
    for (unsigned i = 0; id != 0 && i < PEERS_MAX; i++)
        if (p->slots[i].id == id) return &p->slots[i];
    return NULL;
}

uint64_t peers_now(const struct peers *p) {
    (void)p;
    return clock_mono_ms();
}

bool peer_receiving_slowly(const struct peer *peer) {
    return peer->in && peer->peers->slow_checked_ms < peer->in->slow.receiving_until_ms;
}

bool peer_sending_slowly(const struct peer *peer) {
    return peer->in && peer->peers->slow_checked_ms < peer->in->slow.sending_until_ms;
}

bool peers_may_log(struct peers *p) {
    uint64_t now = peers_now(p);
    if (p->logged_ms != 0 && now - p->logged_ms < 1000) return false;
    p->logged_ms = now;
    return true;
}

void peers_link_options(const struct peers *p, struct link_options *ret, size_t bulk_bytes) {
    link_options_default(ret);
    ret->frame_bytes_max = PEER_MESSAGE_MAX;
    ret->bulk_bytes_max = bulk_bytes;
    ret->connect_timeout_ms = p->config.election_ms * 2 < 1000 ? 1000 : p->config.election_ms * 2;
    ret->handshake_timeout_ms = ret->connect_timeout_ms;
    ret->establish_timeout_ms = ret->connect_timeout_ms * 2;
    ret->tls = p->config.tls;
    ret->tls_peer.role = TLS_MASTER;
    ret->bind_host = p->bind_host[0] ? p->bind_host : NULL;
}

/* The timer sends a PING to everybody and gives up transfers without progress. Unanswered pings are counted rather
 * than timed, so that a process that was itself stopped for a while does not blame its peers. */
static void tick_peer(struct peer *peer, uint64_t now_ms, const uint8_t ping[PEER_PING_BYTES]) {
    struct peers *p = peer->peers;
    if (peer->transfer) transfer_tick(peer->transfer, now_ms);
    if (!peer->welcomed) return;
    unsigned silent_ms = p->config.election_ms * 4 < 2000 ? 2000 : p->config.election_ms * 4;
    silent_ms += 3 * (peer->sync_ms + peer->round_trip_ms);
    if (peer->pings * PEERS_PING_MS >= silent_ms) {
        p->counters.silent++;
        log_event(LOG_WARN, "peer_silent", "peer=%" PRIu64 " ms=%u", peer->id, silent_ms);
        link_close_overflow(peer->out);
        return;
    }
    peer->pings++;
    (void)link_send(peer->out, LINK_CONTROL, PEER_FRAME_PING, ping, PEER_PING_BYTES, NULL, 0);
}

static void ping_build(struct peers *p, uint32_t status, uint8_t ret[PEER_PING_BYTES]) {
    struct peer_health health = {0};
    if (p->config.own_health) p->config.own_health(p->config.ctx, &health);
    health.status |= status;
    peer_ping_encode(peers_now(p), &health, ret);
}

void peer_ping(struct peer *peer, uint32_t status) {
    uint8_t ping[PEER_PING_BYTES];
    if (!peer->welcomed) return;
    ping_build(peer->peers, status, ping);
    (void)link_send(peer->out, LINK_CONTROL, PEER_FRAME_PING, ping, sizeof ping, NULL, 0);
}

void peers_ping_now(struct peers *p) {
    uint8_t ping[PEER_PING_BYTES];
    if (p->closing) return;
    ping_build(p, 0, ping);
    for (unsigned i = 0; i < PEERS_MAX; i++)
        if (p->slots[i].welcomed)
            (void)link_send(p->slots[i].out, LINK_CONTROL, PEER_FRAME_PING, ping, sizeof ping, NULL, 0);
}

static void on_tick(uv_timer_t *timer) {
    struct peers *p = timer->data;
    CHECK_MAGIC(p, PEERS_MAGIC);
    uint64_t now = peers_now(p);
    uint8_t ping[PEER_PING_BYTES];
    ping_build(p, 0, ping);
    for (unsigned i = 0; i < PEERS_MAX; i++)
        if (p->slots[i].id != 0) tick_peer(&p->slots[i], now, ping);
}

static int listen_on(struct peers *p, struct err *err) {
    struct address address;
    int rc = address_parse(p->config.listen, 0, ADDRESS_PORT_ZERO | ADDRESS_NUMERIC, &address, err);
    if (rc != 0) return err_wrap(err, "peer address");
    /* Outgoing connections show the address we are known by, unless we listen on every address. */
    if (strcmp(address.host, "0.0.0.0") != 0 && strcmp(address.host, "::") != 0) {
        memcpy(p->bind_host, address.host, sizeof p->bind_host);
    }
    struct link_server_options options;
    link_server_options_default(&options);
    peers_link_options(p, &options.link, PEERS_QUEUE_BYTES);
    options.links_max = PEERS_LINKS_MAX;
    options.pending_max = PEERS_LINKS_MAX / 2;
    options.on_failed = peers_handshake_failed;
    rc = link_server_open(p->config.net, &address, &options, peers_accept, p, &p->server, err);
    return rc == 0 ? 0 : err_wrap(err, "listening for peers");
}

int peers_open(const struct peers_config *config, struct peers **ret, struct err *err) {
    struct peers *p = calloc(1, sizeof *p);
    if (!p) return err_set(err, ERR_NOMEM, "out of memory");
    p->magic = PEERS_MAGIC;
    p->config = *config;
    do
        random_bytes(&p->nonce, sizeof p->nonce);
    while (p->nonce == 0);
    queue_init(&p->inbounds);
    buf_init(&p->scratch, PEER_MESSAGE_MAX);
    int rc = listen_on(p, err);
    if (rc != 0) {
        free(p);
        return rc;
    }
    p->config.listen = NULL;
    uv_loop_t *loop = net_loop(config->net);
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        CHECK(uv_timer_init(loop, &p->slots[i].redial) == 0);
        p->slots[i].redial.data = &p->slots[i];
        p->slots[i].peers = p;
    }
    CHECK(uv_timer_init(loop, &p->ticker) == 0);
    p->ticker.data = p;
    CHECK(uv_timer_start(&p->ticker, on_tick, PEERS_PING_MS, PEERS_PING_MS) == 0);
    p->pending = PEERS_MAX + 2;
    *ret = p;
    return 0;
}

void peer_address_next(struct peer *peer) {
    const struct peer_member *given = peer_members_find(&peer->peers->config.given, peer->id);
    const char *const known[] = {peer->logged, peer->told.peer, given ? given->address : ""};
    const unsigned count = sizeof known / sizeof *known;
    for (unsigned i = 0; i < count; i++) {
        const char *text = known[++peer->turn % count];
        if (strcmp(text, peer->text) == 0 || !peer_address_usable(text)) continue;
        CHECK(address_parse(text, 0, 0, &peer->address, NULL) == 0);
        memcpy(peer->text, text, strlen(text) + 1);
        return;
    }
}

int peers_member_set(struct peers *p, uint64_t id, const char *address, struct err *err) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    if (id == p->config.node_id) return 0;
    struct peer *peer = peers_find(p, id);
    if (peer && strcmp(peer->logged, address) == 0) return 0;
    struct address parsed;
    int rc = address_parse(address, 0, 0, &parsed, err);
    if (rc != 0) return err_wrap(err, "address of member %" PRIu64, id);
    if (strlen(address) >= sizeof p->slots[0].text)
        return err_set(err, ERR_LIMIT, "address of member %" PRIu64 " is too long", id);
    if (peer && peer->welcomed && strcmp(peer->text, peer->told.peer) == 0) { /* it was found ahead of our log */
        strcpy(peer->logged, address);
        return 0;
    }
    if (peer) peer_forget(peer);
    for (unsigned i = 0; !peer && i < PEERS_MAX; i++)
        if (p->slots[i].id == 0) peer = &p->slots[i];
    if (!peer) return err_set(err, ERR_LIMIT, "too many peers: the limit is %u", PEERS_MAX);
    peer->id = id;
    peer->address = parsed;
    strcpy(peer->text, address);
    strcpy(peer->logged, address);
    peer->told = (struct peer_whereabouts){0};
    peer->turn = 0;
    peer->nonce = 0;
    peer->program_level = 0;
    peer->program_version[0] = '\0';
    peer->contact_ms = 0;
    peer->trips = peer->round_trip_ms = peer->sync_ms = 0;
    peer->attempts = 0;
    peer->refused = peer->failure_logged = false;
    peer->fault[0] = '\0';
    peer_dial(peer);
    return 0;
}

void peers_members_keep(struct peers *p, const uint64_t *ids, unsigned n) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = &p->slots[i];
        bool keep = peer->id == 0;
        for (unsigned k = 0; k < n && !keep; k++)
            keep = ids[k] == peer->id;
        if (!keep) peer_forget(peer);
    }
}

void peers_members_show(struct peers *p, const struct peer_members *members) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    p->members = *members;
}

static void entries_forget(struct peers *p) {
    link_body_release(p->shared.body);
    p->shared = (struct peers_entries){0};
}

/* The entries of the message, encoded now or for another peer a moment ago. NULL: no memory, or too long. */
static struct link_body *entries_of(struct peers *p, const struct raft_message *message) {
    const struct raft_append_entries *args = &message->append_entries;
    uint64_t first = args->prev_log_index + 1, last_term = args->entries[args->n_entries - 1].term;
    struct peers_entries *shared = &p->shared;
    if (shared->body && shared->first == first && shared->n == args->n_entries && shared->last_term == last_term)
        return shared->body;
    struct buf bytes;
    buf_init(&bytes, PEER_MESSAGE_MAX);
    entries_forget(p);
    if (peer_entries_encode(message, &bytes) == 0)
        *shared = (struct peers_entries){first, last_term, args->n_entries, link_body_new(&bytes)};
    buf_done(&bytes);
    return shared->body;
}

/* AppendEntries stay in order, in the bulk lane; everything else is small, independent of order, and urgent. Returns
 * 0, or why it was not sent: ERR_LIMIT if it never can be. */
static int send_message(struct peer *peer, const struct raft_message *message) {
    struct peers *p = peer->peers;
    struct buf *scratch = &p->scratch;
    bool append = message->type == RAFT_IO_APPEND_ENTRIES;
    buf_clear(scratch);
    if (append && message->append_entries.n_entries > 0) {
        struct link_body *entries = entries_of(p, message);
        if (!entries || peer_append_encode(message, scratch) != 0) return ERR_LIMIT;
        return link_send_body(peer->out, LINK_BULK, PEER_FRAME_MESSAGE, scratch->data, scratch->len, entries);
    }
    if (peer_message_encode(message, scratch) != 0) return ERR_LIMIT;
    struct link *link = !append && peer_sending_slowly(peer) ? peer->in->link : peer->out;
    return link_send(link, append ? LINK_BULK : LINK_CONTROL, PEER_FRAME_MESSAGE, scratch->data, scratch->len, NULL, 0);
}

#define URGENT_NOTE_MAX (256u << 10) /* A longer note would not fit into the control lane, or would delay votes. */

void peers_note(struct peers *p, uint64_t id, const uint8_t *data, size_t len) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    const struct peer *peer = p->closing ? NULL : peers_find(p, id);
    if (peer && peer->welcomed && peer->program_level >= 2)
        (void)link_send(peer->out, len > URGENT_NOTE_MAX ? LINK_BULK : LINK_CONTROL, PEER_FRAME_NOTE, data, len, NULL,
                        0);
}

int peers_send(struct peers *p, const struct raft_message *message, struct raft_io_send *req, raft_io_send_cb cb) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    struct peer *peer = p->closing ? NULL : peers_find(p, message->server_id);
    bool connected = peer && peer->welcomed;
    if (connected && message->type == RAFT_IO_INSTALL_SNAPSHOT) return transfer_start(peer, message, req, cb);
    int rc = connected ? send_message(peer, message) : ERR_CLOSED;
    if (rc == 0) {
        p->counters.sent++;
        return 0;
    }
    p->counters.unsent++;
    if (rc == ERR_LIMIT) /* cannot happen with what the guard sends; the core repeats, so it must not be silent */
        log_event(LOG_ERROR, "peer_message_unsendable", "peer=%" PRIu64 " type=%u", peer->id, message->type);
    return rc == ERR_LIMIT ? RAFT_TOOBIG : rc == ERR_BUSY ? RAFT_BUSY : RAFT_NOCONNECTION;
}

bool peers_status(const struct peers *p, uint64_t id, struct peers_status *ret) {
    for (unsigned i = 0; id != 0 && i < PEERS_MAX; i++) {
        const struct peer *peer = &p->slots[i];
        if (peer->id != id) continue;
        ret->connected = peer->welcomed;
        ret->fault = peer->fault;
        ret->heard = peer->in != NULL;
        ret->receiving_slowly = peer_receiving_slowly(peer);
        ret->sending_slowly = peer_sending_slowly(peer);
        ret->contact_ms = peer->contact_ms == 0 ? -1 : (int64_t)(peers_now(p) - peer->contact_ms);
        ret->unanswered_ms = peer->answered ? (int64_t)peer->pings * PEERS_PING_MS : -1;
        ret->program_level = peer->program_level;
        memcpy(ret->program_version, peer->program_version, sizeof ret->program_version);
        const char *own = p->config.own.peer;
        ret->told = peer->told;
        ret->source = peer->in && peer->in->link ? link_peer(peer->in->link) : NULL;
        ret->reached_as_told = peer->welcomed && strcmp(peer->text, peer->told.peer) == 0;
        ret->reaches_as_told = peer->in && *own && peer->in->dialled == crc32c(0, own, strlen(own));
        ret->queued = peer->welcomed ? link_backlog(peer->out) : 0;
        return true;
    }
    return false;
}

int64_t peers_round_trip_ms(const struct peers *p, uint64_t id) {
    for (unsigned i = 0; id != 0 && i < PEERS_MAX; i++) {
        const struct peer *peer = &p->slots[i];
        if (peer->id == id) return peer->welcomed && peer->trips > 0 ? (int64_t)peer->round_trip_ms : -1;
    }
    return -1;
}

const struct peers_counters *peers_counters(const struct peers *p) {
    return &p->counters;
}

void peers_release(struct peers *p) {
    CHECK(p->pending > 0);
    p->pending--;
    if (!p->closing || p->pending > 0) return;
    CHECK(queue_empty(&p->inbounds));
    void (*closed)(void *ctx) = p->closed;
    void *ctx = p->closed_ctx;
    buf_done(&p->scratch);
    entries_forget(p);
    p->magic = 0;
    free(p);
    closed(ctx);
}

static void on_server_closed(void *ctx) {
    peers_release(ctx);
}

static void on_slot_closed(uv_handle_t *handle) {
    struct peer *peer = handle->data;
    peers_release(peer->peers);
}

static void on_ticker_closed(uv_handle_t *handle) {
    peers_release(handle->data);
}

void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx) {
    CHECK_MAGIC(p, PEERS_MAGIC);
    CHECK(!p->closing);
    p->closing = true;
    p->closed = closed;
    p->closed_ctx = ctx;
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        if (p->slots[i].id != 0) peer_forget(&p->slots[i]);
        uv_close((uv_handle_t *)&p->slots[i].redial, on_slot_closed);
    }
    uv_close((uv_handle_t *)&p->ticker, on_ticker_closed);
    link_server_close(p->server, on_server_closed, p);
}
