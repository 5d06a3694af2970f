/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/read_index.h"

#include "base/check.h"

void read_index_init(struct read_index *r) {
    const struct guard_config *config = r->border->config;
    queue_init(&r->own);
    queue_init(&r->asked);
    r->number = config->rng(config->ctx) >> 3;
}

/* The callbacks may begin new reads, so the finished are taken out first. */
static void finish(struct read_index *r, struct queue *ready, int status) {
    while (!queue_empty(ready)) {
        struct guard_read *read = QUEUE_ENTRY(ready->next, struct guard_read, link);
        CHECK(r->count > 0);
        queue_remove(&read->link);
        r->count--;
        read->cb(read, status, status == 0 ? read->index : 0);
    }
}

static void move_all(struct queue *from, struct queue *to) {
    while (!queue_empty(from)) {
        struct queue *link = from->next;
        queue_remove(link);
        queue_push(to, link);
    }
}

void read_index_fail(struct read_index *r, int status) {
    struct queue ready;
    CHECK(status != 0);
    queue_init(&ready);
    move_all(&r->own, &ready);
    move_all(&r->asked, &ready);
    finish(r, &ready, status);
}

static void add(struct read_index *r, struct queue *reads, struct guard_read *read) {
    CHECK(read->cb && r->count < GUARD_READS_MAX);
    read->deadline_ms = border_now(r->border) + waits_election_ms(r->border->waits);
    queue_push(reads, &read->link);
    r->count++;
}

/* ---- on the leader ---- */

static struct read_peer *peer_of(struct read_index *r, uint64_t id) {
    return border_peer(r->border, r->peers, sizeof *r->peers, id);
}

static void send_probes(struct read_index *r) {
    struct border *b = r->border;
    struct raft_message m = {.type = GUARD_IO_PROBE};
    m.timeout_now = (struct raft_timeout_now){.term = core_term(b->core), .last_log_index = r->round};
    for (unsigned i = 0; i < core_members(b->core)->n; i++) {
        const struct raft_server *server = &core_members(b->core)->servers[i];
        const struct read_peer *peer = peer_of(r, server->id);
        if (server->role != RAFT_VOTER || !peer || peer->round >= r->round) continue;
        m.server_id = server->id;
        m.server_address = server->address;
        border_send(b, &m);
        b->count.probes++;
    }
    r->probed_ms = border_now(b);
}

/* How many voters have confirmed `round`, ourselves included. */
static unsigned confirmations(struct read_index *r, uint64_t round) {
    const struct raft *core = r->border->core;
    unsigned n = 0;
    for (unsigned i = 0; i < core_members(core)->n; i++) {
        const struct raft_server *server = &core_members(core)->servers[i];
        const struct read_peer *peer = peer_of(r, server->id);
        if (server->role == RAFT_VOTER && (server->id == core->id || (peer && peer->round >= round))) n++;
    }
    return n;
}

/* The highest round that a majority of the voters has confirmed. It is one of the peers' own values. */
static uint64_t majority_round(struct read_index *r) {
    const struct raft *core = r->border->core;
    unsigned need = core_voters(core) / 2 + 1;
    uint64_t best = need <= 1 ? r->round : 0;
    for (unsigned i = 0; i < core_members(core)->n; i++) {
        const struct raft_server *server = &core_members(core)->servers[i];
        const struct read_peer *peer = peer_of(r, server->id);
        if (server->role != RAFT_VOTER || !peer || peer->round <= best) continue;
        if (confirmations(r, peer->round) >= need) best = peer->round;
    }
    return best;
}

void read_index_settle(struct read_index *r) {
    if (queue_empty(&r->own)) return;
    struct queue ready;
    queue_init(&ready);
    r->confirmed = CORRECTS(READ_QUORUM) ? majority_round(r) : r->round;
    CHECK(r->confirmed <= r->round);
    while (!queue_empty(&r->own)) {
        struct guard_read *read = QUEUE_ENTRY(r->own.next, struct guard_read, link);
        if (read->round > r->confirmed) break;
        queue_remove(&read->link);
        queue_push(&ready, &read->link);
    }
    finish(r, &ready, 0);
    if (queue_empty(&r->own)) return;
    /* One round at a time: reads that arrive meanwhile share the next. */
    const struct guard_read *last = QUEUE_ENTRY(r->own.prev, struct guard_read, link);
    if (last->round > r->round && r->confirmed == r->round) {
        r->round++;
        send_probes(r);
        if (core_voters(r->border->core) == 1 || !CORRECTS(READ_QUORUM)) read_index_settle(r);
    }
}

/* They are in the order of their deadlines. */
static void take_late(struct queue *reads, uint64_t now, struct queue *late) {
    while (!queue_empty(reads)) {
        struct guard_read *read = QUEUE_ENTRY(reads->next, struct guard_read, link);
        if (read->deadline_ms > now) break;
        queue_remove(&read->link);
        queue_push(late, &read->link);
    }
}

void read_index_tick(struct read_index *r) {
    uint64_t now = border_now(r->border);
    struct queue late;
    queue_init(&late);
    take_late(&r->own, now, &late);
    take_late(&r->asked, now, &late);
    finish(r, &late, ERR_TIMEOUT);
    bool overdue = now - r->probed_ms >= GUARD_VOTE_REPEAT_MS + r->border->waits->round_trip_ms;
    if (!queue_empty(&r->own) && r->round > r->confirmed && overdue) send_probes(r);
}

int read_index_lead(struct read_index *r, struct guard_read *read) {
    if (border_silent(r->border) || !first_entry_committed(r->first)) return ERR_NOT_LEADER;
    if (r->count == GUARD_READS_MAX) return ERR_BUSY;
    read->round = r->round + 1;
    read->index = core_commit_index(r->border->core);
    add(r, &r->own, read);
    return 0;
}

/* ---- between a follower and its leader ---- */

/* A follower's read on its leader. */
struct forwarded {
    struct read_index *reads;
    struct guard_read read;
    uint64_t from;
    uint64_t number;
};

static void send_read(const struct read_index *r, unsigned short type, uint64_t to, uint64_t number, uint64_t index) {
    const struct raft_server *server = core_member(r->border->core, to);
    if (!server) return; /* removed meanwhile */
    struct raft_message m = {.type = type, .server_id = to, .server_address = server->address};
    m.timeout_now =
        (struct raft_timeout_now){.term = core_term(r->border->core), .last_log_index = number, .last_log_term = index};
    border_send(r->border, &m);
}

static void on_forwarded(struct guard_read *read, int status, uint64_t index) {
    struct forwarded *f = read->data;
    CHECK(f->reads->forwarded > 0);
    f->reads->forwarded--;
    if (status != ERR_CLOSED) send_read(f->reads, GUARD_IO_READ_RESULT, f->from, f->number, status == 0 ? index : 0);
    raft_free(f);
}

void read_index_free(struct read_index *r) {
    for (struct queue *q = r->own.next, *next; q != &r->own; q = next) {
        next = q->next;
        struct guard_read *read = QUEUE_ENTRY(q, struct guard_read, link);
        if (read->cb != on_forwarded) continue;
        queue_remove(q);
        raft_free(read->data);
    }
}

static void on_read(struct read_index *r, uint64_t from, uint64_t number) {
    struct forwarded *f = r->forwarded < GUARD_FORWARDED_MAX ? raft_malloc(sizeof *f) : NULL;
    if (f) {
        *f = (struct forwarded){.reads = r, .from = from, .number = number};
        f->read.data = f;
        f->read.cb = on_forwarded;
        if (read_index_lead(r, &f->read) == 0) {
            /* It may not know yet that what it has is committed: a heartbeat at the next tick says so. */
            struct raft_progress *progress = core_progress(r->border->core, from);
            if (progress) progress->last_send = 0;
            r->forwarded++;
            r->border->count.reads_forwarded++;
            return;
        }
        raft_free(f);
    }
    send_read(r, GUARD_IO_READ_RESULT, from, number, 0);
}

static void on_read_result(struct read_index *r, uint64_t number, uint64_t index) {
    struct queue ready;
    queue_init(&ready);
    for (struct queue *q = r->asked.next; q != &r->asked; q = q->next) {
        struct guard_read *read = QUEUE_ENTRY(q, struct guard_read, link);
        if (read->round != number) continue;
        read->index = index;
        queue_remove(&read->link);
        queue_push(&ready, &read->link);
        break;
    }
    finish(r, &ready, index == 0 ? ERR_NOT_LEADER : 0);
}

static void on_probe(struct read_index *r, const struct raft_message *message) {
    const struct raft_timeout_now *args = &message->timeout_now;
    uint64_t term = core_term(r->border->core);
    struct raft_message m = {.type = GUARD_IO_PROBE_RESULT, .server_id = message->server_id};
    m.server_address = message->server_address;
    m.timeout_now = (struct raft_timeout_now){
        .term = term, .last_log_index = args->last_log_index, .last_log_term = term == args->term ? 1 : 0};
    border_send(r->border, &m);
}

static void on_probe_result(struct read_index *r, const struct raft_message *message) {
    const struct raft_timeout_now *args = &message->timeout_now;
    const struct raft *core = r->border->core;
    struct read_peer *peer = peer_of(r, message->server_id);
    bool yes = core_leads(core) && args->term == core_term(core) && args->last_log_term == 1;
    if (yes && peer && args->last_log_index <= r->round && args->last_log_index > peer->round)
        peer->round = args->last_log_index;
}

void read_index_message(struct read_index *r, const struct raft_message *message) {
    const struct raft_timeout_now *args = &message->timeout_now;
    switch (message->type) {
    case GUARD_IO_READ:
        on_read(r, message->server_id, args->last_log_index);
        break;
    case GUARD_IO_READ_RESULT:
        on_read_result(r, args->last_log_index, args->last_log_term);
        break;
    case GUARD_IO_PROBE:
        on_probe(r, message);
        break;
    case GUARD_IO_PROBE_RESULT:
        on_probe_result(r, message);
        break;
    default:
        CHECK(!"a message of the core's");
    }
}

int read_index_ask(struct read_index *r, struct guard_read *read, uint64_t leader) {
    CHECK(leader != 0);
    if (r->count == GUARD_READS_MAX) return ERR_BUSY;
    read->round = ++r->number;
    add(r, &r->asked, read);
    send_read(r, GUARD_IO_READ, leader, read->round, 0);
    return 0;
}
