/* SPDX-License-Identifier: Apache-2.0
 * Wires up the modules of the guard: the outer raft_io that the core is given, the tick, and what is done after each
 * entry into the core. */
#include "consensus/raft/guard.h"

#include "base/check.h"
#include "consensus/raft/border.h"
#include "consensus/raft/chunks.h"
#include "consensus/raft/election.h"
#include "consensus/raft/first_entry.h"
#include "consensus/raft/incoming.h"
#include "consensus/raft/outgoing.h"
#include "consensus/raft/read_index.h"
#include "consensus/raft/writes.h"

#define GUARD_MAGIC       0x47554152u
#define SETTLE_ROUNDS_MAX 100000u /* far above what held messages and unfinished writes can cause */

struct guard {
    uint32_t magic;
    struct guard_config config;
    struct border border;
    struct waits waits;
    struct first_entry first;
    struct writes writes;
    struct chunks chunks;
    struct election election;
    struct read_index reads;
    struct outgoing outgoing;
    struct incoming incoming;
    raft_io_tick_cb core_tick;
    raft_io_close_cb core_close;
    bool settling, again; /* guard_settle runs; it was asked for once more */
};

/* ---- after the core has returned ---- */

static void view_changed(struct guard *g, const struct guard_view *before) {
    struct guard_view view = *election_view(&g->election);
    if (view.role != GUARD_LEADER || view.term != before->term) read_index_fail(&g->reads, ERR_NOT_LEADER);
    if (g->config.changed) g->config.changed(g->config.ctx, &view);
}

/* One round of everything that waited for the core to return. Returns whether there may be more. */
static bool settle_once(struct guard *g) {
    struct border *b = &g->border;
    if (b->core->state != RAFT_CANDIDATE) writes_store_vote(&g->writes);
    outgoing_flush(&g->outgoing);
    border_check(b);
    if (b->dead) return false;
    first_entry_append(&g->first); /* before anybody hears of the new leader and proposes */
    if (b->dead) return false;
    struct guard_view before = *election_view(&g->election);
    if (election_settle(&g->election)) view_changed(g, &before);
    first_entry_announce(&g->first);
    if (b->dead) return false;
    return writes_release(&g->writes, false) || incoming_deliver(&g->incoming);
}

void guard_settle(struct guard *g) {
    if (g->border.inside || g->border.dead || !g->border.started) return;
    if (g->settling) {
        g->again = true;
        return;
    }
    g->settling = true;
    for (unsigned round = 0;; round++) {
        CHECK(round < SETTLE_ROUNDS_MAX);
        g->again = false;
        if (g->border.closing) {
            outgoing_flush(&g->outgoing);
            break;
        }
        bool more = settle_once(g);
        if (g->border.dead) break;
        if (more || g->again || outgoing_owes(&g->outgoing)) continue;
        read_index_settle(&g->reads);
        if (!g->again && !outgoing_owes(&g->outgoing)) break;
    }
    g->settling = false;
}

static void settle_cb(void *owner) {
    guard_settle(owner);
}

/* NEW_TERM: the core has made the only voter its leader without an election. Nothing was sent or appended yet. */
static void term_begin(struct guard *g) {
    struct raft *core = g->border.core;
    (void)writes_set_term(&g->writes, ++core->current_term);
    core->voted_for = core->id;
    (void)writes_set_vote(&g->writes, core->id);
}

/* ---- what the inner raft_io calls ---- */

static void on_tick(struct raft_io *io) {
    struct guard *g = io->data;
    CHECK_MAGIC(g, GUARD_MAGIC);
    if (border_silent(&g->border) || !g->border.started) return;
    writes_store_vote(&g->writes);
    if (g->border.dead) return;
    waits_measure(&g->waits, g->border.core);
    /* QUIET_CAMPAIGN: we withhold ticks during writes, because a campaign would claim entries that are not durable yet.
     * A leader still gets ticks, because it must step down when nobody answers. */
    if (CORRECTS(QUIET_CAMPAIGN) && !core_leads(g->border.core) && writes_unfinished(&g->writes)) {
        g->border.count.ticks_withheld++;
    } else {
        election_wind(&g->election, !first_entry_committed(&g->first));
        bool led = core_leads(g->border.core);
        border_enter(&g->border, NULL);
        g->core_tick(g->border.outer);
        border_leave(&g->border);
        if (CORRECTS(NEW_TERM) && !led && core_leads(g->border.core)) term_begin(g);
    }
    guard_settle(g);
    if (g->border.dead) return;
    election_tick(&g->election);
    chunks_tick(&g->chunks);
    read_index_tick(&g->reads);
    guard_settle(g);
}

static void on_receive(struct raft_io *io, struct raft_message *message) {
    struct guard *g = io->data;
    CHECK_MAGIC(g, GUARD_MAGIC);
    CHECK(!g->border.inside);
    incoming_receive(&g->incoming, message);
    guard_settle(g);
}

static void on_closed(struct raft_io *io) {
    struct guard *g = io->data;
    CHECK_MAGIC(g, GUARD_MAGIC);
    writes_release(&g->writes, true);
    if (g->core_close) g->core_close(g->border.outer);
}

/* ---- the outer raft_io ---- */

static struct guard *guard_of(struct raft_io *io) {
    struct guard *g = io->impl;
    CHECK_MAGIC(g, GUARD_MAGIC);
    return g;
}

static int io_init(struct raft_io *io, raft_id id, const char *address) {
    struct guard *g = guard_of(io);
    struct raft_io *inner = g->border.inner;
    border_connect(&g->border, io->data);
    return inner->init ? inner->init(inner, id, address) : 0;
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv) {
    struct guard *g = guard_of(io);
    (void)msecs;
    g->core_tick = tick;
    incoming_connect(&g->incoming, recv);
    return g->border.inner->start(g->border.inner, GUARD_TICK_MS, on_tick, on_receive);
}

static void io_close(struct raft_io *io, raft_io_close_cb cb) {
    struct guard *g = guard_of(io);
    border_close(&g->border);
    g->core_close = cb;
    read_index_fail(&g->reads, ERR_CLOSED);
    incoming_clear(&g->incoming);
    outgoing_flush(&g->outgoing);
    g->border.inner->close(g->border.inner, on_closed);
}

static int io_bootstrap(struct raft_io *io, const struct raft_configuration *conf) {
    struct raft_io *inner = guard_of(io)->border.inner;
    return inner->bootstrap(inner, conf);
}

/* libraft's recovery writes an entry of term 1 whatever the log holds. */
static int io_recover(struct raft_io *io, const struct raft_configuration *conf) {
    (void)io;
    (void)conf;
    return RAFT_INVALID;
}

static raft_time io_time(struct raft_io *io) {
    return border_now(&guard_of(io)->border);
}

/* The core asks for random numbers only when it begins an election timer. election_wind decides when that ends. */
static int io_random(struct raft_io *io, int min, int max) {
    (void)max;
    election_timer_begins(&guard_of(io)->election);
    return min;
}

static int io_async_work(struct raft_io *io, struct raft_io_async_work *req, raft_io_async_work_cb cb) {
    struct raft_io *inner = guard_of(io)->border.inner;
    return inner->async_work(inner, req, cb);
}

static int io_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *message,
                   raft_io_send_cb cb) {
    struct guard *g = guard_of(io);
    const struct raft_request_vote_result *result = &message->request_vote_result;
    bool ballot = message->type == RAFT_IO_REQUEST_VOTE || message->type == RAFT_IO_REQUEST_VOTE_RESULT;
    bool vote =
        message->type == RAFT_IO_REQUEST_VOTE_RESULT && result->vote_granted && result->pre_vote != raft_tribool_true;
    /* A candidate's requests leave at the end of the loop's turn, so it must not wait for its disk within that turn. */
    if (!ballot || vote || g->border.core->state != RAFT_CANDIDATE) writes_store_vote(&g->writes);
    return outgoing_send(&g->outgoing, req, message, cb);
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                   raft_index *start_index, struct raft_entry *entries[], size_t *n_entries) {
    struct guard *g = guard_of(io);
    int rc = writes_load(&g->writes, term, voted_for, snapshot, start_index, entries, n_entries);
    /* The rest of raft_start uses the id only to see whether we are the only voter, and then makes us the leader. */
    if (rc == 0 && border_has_lost_entries(&g->border)) g->border.core->id = UINT64_MAX;
    return rc;
}

static int io_set_term(struct raft_io *io, raft_term term) {
    return writes_set_term(&guard_of(io)->writes, term);
}

static int io_set_vote(struct raft_io *io, raft_id id) {
    return writes_set_vote(&guard_of(io)->writes, id);
}

static int io_append(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                     raft_io_append_cb cb) {
    return writes_append(&guard_of(io)->writes, req, entries, n, cb);
}

static int io_truncate(struct raft_io *io, raft_index index) {
    return writes_truncate(&guard_of(io)->writes, index);
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *req,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb) {
    return writes_snapshot_put(&guard_of(io)->writes, trailing, req, snapshot, cb);
}

static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb) {
    return writes_snapshot_get(&guard_of(io)->writes, req, cb);
}

/* ---- begin and end ---- */

struct guard *guard_new(struct raft_io *outer, struct raft_io *inner, const struct guard_config *config) {
    CHECK(config->heartbeat_ms > 0 && config->election_ms >= 2 * config->heartbeat_ms);
    CHECK(config->now_ms && config->rng && config->store_vote && config->first_entry && config->fatal);
    struct guard *g = raft_calloc(1, sizeof *g);
    if (!g) return NULL;
    g->magic = GUARD_MAGIC;
    g->config = *config;
    struct border *b = &g->border;
    *b = (struct border){
        .config = &g->config, .outer = outer, .inner = inner, .disk = &g->writes.disk, .settle = settle_cb, .owner = g};
    b->waits = &g->waits;
    g->waits.config = &g->config;
    g->first = (struct first_entry){.border = b};
    g->writes = (struct writes){.border = b, .first = &g->first};
    g->chunks.border = g->election.border = b;
    g->reads = (struct read_index){.border = b, .first = &g->first};
    g->outgoing = (struct outgoing){.border = b, .chunks = &g->chunks, .election = &g->election};
    g->incoming = (struct incoming){.border = b,
                                    .first = &g->first,
                                    .writes = &g->writes,
                                    .chunks = &g->chunks,
                                    .election = &g->election,
                                    .reads = &g->reads};
    writes_init(&g->writes);
    read_index_init(&g->reads);
    incoming_init(&g->incoming);
    inner->data = g;
    *outer = (struct raft_io){.version = inner->version,
                              .impl = g,
                              .init = io_init,
                              .close = io_close,
                              .load = io_load,
                              .start = io_start,
                              .bootstrap = io_bootstrap,
                              .recover = io_recover,
                              .set_term = io_set_term,
                              .set_vote = io_set_vote,
                              .send = io_send,
                              .append = io_append,
                              .truncate = io_truncate,
                              .snapshot_put = io_snapshot_put,
                              .snapshot_get = io_snapshot_get,
                              .time = io_time,
                              .random = io_random};
    if (inner->version >= 2 && inner->async_work) outer->async_work = io_async_work;
    return g;
}

void guard_free(struct guard *g) {
    if (!g) return;
    CHECK_MAGIC(g, GUARD_MAGIC);
    incoming_clear(&g->incoming);
    read_index_free(&g->reads);
    writes_free(&g->writes);
    outgoing_free(&g->outgoing);
    g->magic = 0;
    raft_free(g);
}

int guard_start(struct guard *g) {
    struct raft *core = g->border.core;
    CHECK(core && !g->border.started);
    raft_set_election_timeout(core, g->config.election_ms);
    raft_set_heartbeat_timeout(core, g->config.heartbeat_ms);
    raft_set_install_snapshot_timeout(core, g->config.install_snapshot_ms);
    raft_set_pre_vote(core, true);
    raft_id id = core->id;
    int rc = border_start(&g->border);
    core->id = id; /* see io_load */
    if (rc != 0) return rc;
    if (CORRECTS(NEW_TERM) && core_leads(core)) term_begin(g);
    guard_settle(g);
    return 0;
}

/* ---- what the owner asks for ---- */

int guard_propose(struct guard *g, struct raft_apply *req, const struct raft_buffer *buf, raft_apply_cb cb) {
    struct raft *core = g->border.core;
    if (buf->len == 0 || buf->len % 8 != 0) return ERR_INVALID;
    if (g->border.inside) return ERR_BUSY;
    if (border_silent(&g->border) || !core_leads(core) || core->transfer) return ERR_NOT_LEADER;
    if (CORRECTS(FIRST_ENTRY) && !first_entry_appended(&g->first)) return ERR_NOT_LEADER;
    border_enter(&g->border, NULL);
    int rc = raft_apply(core, req, buf, 1, cb);
    border_leave(&g->border);
    guard_settle(g);
    if (rc == 0) return 0;
    return rc == RAFT_NOMEM ? ERR_NOMEM : ERR_NOT_LEADER;
}

int guard_adopt(struct guard *g, struct raft_append_entries *entries) {
    CHECK(!g->border.inside && entries->term >= core_term(g->border.core));
    int rc = incoming_adopt(&g->incoming, entries);
    guard_settle(g);
    return rc;
}

uint64_t guard_apply_index(struct guard *g) {
    return border_apply_index(&g->border);
}

bool guard_snapshot_allowed(struct guard *g) {
    const struct raft *core = g->border.core;
    if (!CORRECTS(PENDING_CHANGE)) return true;
    bool pending = core_members_uncommitted_index(core) != 0;
    if (!pending && writes_change_index(&g->writes) <= core_applied_index(core)) return true;
    g->border.count.snapshots_refused++;
    return false;
}

bool guard_installs(const struct guard *g) {
    return writes_snapshotting(&g->writes) || incoming_holds_install(&g->incoming);
}

void guard_peer_dead(struct guard *g, uint64_t id) {
    CHECK(!g->border.inside);
    if (border_silent(&g->border) || !g->border.started) return;
    if (election_peer_dead(&g->election, id)) guard_settle(g);
}

void guard_peer_alive(struct guard *g, uint64_t id) {
    struct raft_progress *progress = core_progress(g->border.core, id);
    if (progress) progress->recent_recv = true;
}

uint64_t guard_term_leader(const struct guard *g) {
    return election_leader_of(&g->election, core_term(g->border.core));
}

void guard_transfer_extend(struct guard *g) {
    struct raft_transfer *transfer = g->border.core->transfer;
    if (transfer && !transfer->send.data) transfer->start = border_now(&g->border);
}

void guard_introduce(struct guard *g, const uint64_t *ids, unsigned n) {
    incoming_introduce(&g->incoming, ids, n);
}

bool guard_can_change(const struct guard *g) {
    return !border_silent(&g->border) && first_entry_committed(&g->first);
}

int guard_read_index(struct guard *g, struct guard_read *read) {
    CHECK(!g->border.inside);
    int rc = read_index_lead(&g->reads, read);
    if (rc == 0) guard_settle(g);
    return rc;
}

int guard_read_follower(struct guard *g, struct guard_read *read) {
    const struct guard_view *view = election_view(&g->election);
    CHECK(!g->border.inside);
    if (border_silent(&g->border) || view->role != GUARD_FOLLOWER || view->leader_id == 0) return ERR_NOT_LEADER;
    return read_index_ask(&g->reads, read, view->leader_id);
}

/* ---- status ---- */

static void peer_status(struct guard *g, const struct raft_server *server, struct guard_peer_status *ret) {
    const struct raft_progress *progress = core_progress(g->border.core, server->id);
    *ret = (struct guard_peer_status){.id = server->id, .voter = server->role == RAFT_VOTER};
    ret->last_contact_ms = incoming_silence_ms(&g->incoming, server->id);
    if (!progress) return;
    ret->match_index = progress->match_index;
    ret->next_index = progress->next_index;
    if (progress->state == PROGRESS_SNAPSHOT) ret->snapshot_index = progress->snapshot_index;
    ret->window_bytes = chunks_window(&g->chunks, server->id);
}

void guard_status(struct guard *g, struct guard_status *ret) {
    const struct raft *core = g->border.core;
    const struct raft_configuration *members = core_members(core);
    *ret = (struct guard_status){.view = *election_view(&g->election),
                                 .commit_index = core_commit_index(core),
                                 .applied_index = core_applied_index(core),
                                 .last_index = core_last_index(core),
                                 .stored_index = core_stored_index(core),
                                 .snapshot_index = core_snapshot_index(core),
                                 .first_index = core_first_index(core),
                                 .leader_ready = first_entry_committed(&g->first),
                                 .unfinished_writes = writes_count(&g->writes)};
    for (unsigned i = 0; i < members->n && ret->peer_count < GUARD_MEMBERS_MAX; i++)
        if (members->servers[i].id != core->id) peer_status(g, &members->servers[i], &ret->peers[ret->peer_count++]);
}

unsigned guard_election_ms(const struct guard *g) {
    return waits_election_ms(&g->waits);
}

const struct guard_counters *guard_counters(const struct guard *g) {
    return &g->border.count;
}

bool guard_dead(const struct guard *g) {
    return g->border.dead;
}
