/* SPDX-License-Identifier: Apache-2.0
 * Opening and closing, the turn, and the calls of replica.h. See replica_private.h for the parts.
 *
 * Opening builds from the disk upward; whatever fails, the same teardown takes down what is there, from the core
 * downward: core -> (guard) -> peers and store -> disk -> net -> handles. */
#include "consensus/replica.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/identity.h"
#include "consensus/raft/heap.h"
#include "consensus/replica/clocks.h"
#include "consensus/replica_private.h"
#include "net/net.h"

#define APPLY_SLICE_US 2000u /* of applying, a turn, */
#define APPLY_LEAST_US 500u  /* and in a turn that is long already */
#define TURN_US        4000u /* of CPU time, with which a turn should end */
#define ENTRY_FRAMING  64u   /* bytes that an entry adds to a single command, at most */

/* ---- the turn ---- */

enum replica_role replica_role_of(const struct guard_view *view) {
    if (view->role == GUARD_LEADER) return REPLICA_LEADER;
    if (view->role == GUARD_CANDIDATE || view->role == GUARD_PRE_CANDIDATE) return REPLICA_CANDIDATE;
    return REPLICA_FOLLOWER;
}

static void follow_members(struct replica *r) {
    membership_follow(&r->membership);
}

static void note_leader(struct replica *r, uint64_t before, uint64_t now) {
    uint64_t now_us = clock_mono_us();
    r->leader_ms = now ? now_us / 1000 : 0;
    if (now && r->leaderless_us) latency_add(&r->elections, now_us - r->leaderless_us);
    if (now || before) r->leaderless_us = now ? 0 : now_us;
}

/* Tells the application who leads. It never sees two terms of its own leadership without an end in between. */
static void report_role(struct replica *r) {
    const struct replica_app *app = &r->local.app;
    struct guard_view now = r->local.view, before = r->known_view;
    r->known_view = now;
    if (before.role == GUARD_LEADER && (now.role != GUARD_LEADER || now.term != before.term)) {
        proposals_drop_waiting(&r->proposals);
        if (now.role == GUARD_LEADER) app->role_changed(app->ctx, REPLICA_FOLLOWER, now.term, 0);
    }
    if (now.leader_id != before.leader_id || now.term != before.term) note_leader(r, before.leader_id, now.leader_id);
    enum replica_role role = replica_role_of(&now);
    if (role == replica_role_of(&before) && now.term == before.term && now.leader_id == before.leader_id) return;
    static const char *const names[] = {"follower", "candidate", "leader"};
    bool deposed = before.role == GUARD_LEADER && !replica_handing_over(r);
    log_event(deposed ? LOG_WARN : LOG_INFO, "role", "role=%s term=%" PRIu64 " leader=%" PRIu64, names[role], now.term,
              now.leader_id);
    app->role_changed(app->ctx, role, now.term, now.leader_id);
}

/* Timers and input come first in a turn, so applying gets what they have left of it. */
static void apply(struct replica *r) {
    if (applier_idle(&r->applier)) return;
    uint64_t spent = clock_cpu_us() - r->turn_cpu_us;
    uint64_t left = spent < TURN_US - APPLY_LEAST_US ? TURN_US - spent : APPLY_LEAST_US;
    applier_turn(&r->applier, left < APPLY_SLICE_US ? left : APPLY_SLICE_US);
    crash_mark_end();
}

static void write_snapshot(struct replica *r) {
    snapshots_turn(&r->snapshots);
}

static void return_lost(struct replica *r) {
    proposals_return_lost(&r->proposals);
}

static void change_members(struct replica *r) {
    member_change_turn(&r->change);
}

static void answer_reads(struct replica *r) {
    reads_turn(&r->reads);
}

static void propose(struct replica *r) {
    proposals_submit(&r->proposals);
}

/* How long the thread has worked since the last turn: nothing else can run meanwhile. */
static void measure_slice(struct replica *r) {
    uint64_t now = clock_cpu_us(), slice = now - r->turn_cpu_us;
    bool first = r->turn_cpu_us == 0;
    r->turn_cpu_us = now;
    if (first) return;
    r->slices++;
    if (slice > r->slice_max_us) r->slice_max_us = slice;
    if (slice > 10000) r->slices_over_10ms++;
    snapshots_note_slice(&r->snapshots, slice);
}

static void on_turn(uv_check_t *check) {
    struct replica *r = check->data;
    CHECK_MAGIC(r, REPLICA_MAGIC);
    struct local *l = &r->local;
    if (l->closing) return;
    static void (*const steps[])(struct replica * r) = {follow_members, report_role,    apply,        write_snapshot,
                                                        return_lost,    change_members, answer_reads, propose};
    for (size_t i = 0; i < sizeof steps / sizeof *steps && local_runs(l); i++)
        steps[i](r); /* any of them may have had the application close us */
    if (l->closing) return;
    if (l->failed && !r->failure_reported) {
        r->failure_reported = true;
        l->app.fatal(l->app.ctx, l->exit_status, l->why);
        return;
    }
    if (applier_idle(&r->applier) && !proposals_lost(&r->proposals) && !snapshots_go_on(&r->snapshots)) local_sleep(l);
    if (core_heap_turn() > 0) local_wake(l);
    net_flush(r->net); /* entries for the peers, and what the application has answered */
    measure_slice(r);
}

/* ---- the calls ---- */

int replica_propose(struct replica *r, const uint8_t *command, size_t len, void *ticket) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    if (!local_runs(&r->local) || !local_leads(&r->local) || member_change_hands_over(&r->change))
        return ERR_NOT_LEADER;
    if (len == 0 || len > REPLICA_COMMAND_MAX) return ERR_LIMIT;
    if (r->local.store && len + ENTRY_FRAMING > store_entry_max(r->local.store)) return ERR_LIMIT;
    if (disk_space_log_full(&r->space)) return ERR_FULL;
    return proposals_add(&r->proposals, command, len, ticket);
}

bool replica_is_catching_up(const struct replica *r) {
    return admission_non_voting(&r->admission);
}

bool replica_may_grow(const struct replica *r) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return disk_space_may_grow(&r->space);
}

uint64_t replica_disk_wanted(const struct replica *r) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return disk_space_wanted(&r->space);
}

uint64_t replica_memory(const struct replica *r) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return peer_healths_memory(&r->healths);
}

bool replica_clock_agreed(const struct replica *r, uint64_t wall_ms) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return peer_healths_clock_agreed(&r->healths, wall_ms);
}

void replica_clock_follow(const struct replica *r, uint64_t now_ms) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    clock_wall_follow(peer_healths_majority_wall_ms(&r->healths, now_ms), now_ms, CLOCKS_TOLERANCE_MS);
}

struct election_reason replica_election_reason(const struct replica *r) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return handover_explain(&r->handover, &r->local.view);
}

uint64_t replica_leader_seen(const struct replica *r) {
    return history_leader_seen(&r->history);
}

void replica_set_leader_seen(struct replica *r, uint64_t wall_ms) {
    history_set_leader_seen(&r->history, wall_ms);
}

void replica_read(struct replica *r, void (*cb)(void *ctx, int status), void *ctx) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    reads_add(&r->reads, cb, ctx);
}

void replica_snapshot_wanted(struct replica *r, uint64_t index) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    snapshots_want(&r->snapshots, index);
}

int replica_purge(struct replica *r, uint64_t *ret_index, struct err *err) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return scrubber_purge(&r->scrubber, ret_index, err);
}

void replica_scrub(struct replica *r) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    scrubber_request(&r->scrubber);
}

void replica_scrub_status(const struct replica *r, struct replica_scrub_status *ret) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    scrubber_status(&r->scrubber, ret);
}

int replica_change(struct replica *r, const struct replica_change *change,
                   void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return member_change_ask(&r->change, change, done, ctx, err);
}

int replica_change_check(const struct replica *r, const struct replica_change *change, struct err *err) {
    return member_change_check(&r->change, change, err);
}

bool replica_handing_over(const struct replica *r) {
    return member_change_hands_over(&r->change);
}

unsigned replica_election_ms(const struct replica *r) {
    return guard_election_ms(r->local.guard);
}

uint64_t replica_highest_id(const struct replica *r) {
    return membership_highest_id(&r->membership);
}

/* ---- closing ---- */

static void one_closed(struct replica *r) {
    CHECK(r->pending > 0);
    if (--r->pending > 0) return;
    void (*closed)(void *ctx) = r->closed;
    void *ctx = r->closed_ctx;
    r->magic = 0;
    free(r);
    if (closed) closed(ctx);
}

static void on_handle_closed(uv_handle_t *handle) {
    one_closed(handle->data);
}

static void on_net_closed(void *ctx) {
    one_closed(ctx);
}

/* Everything that could call back is gone. */
static void teardown_last(struct replica *r) {
    struct queue unapplied;
    queue_init(&unapplied);
    applier_close(&r->applier, &unapplied);
    proposals_close(&r->proposals, &unapplied);
    reads_fail(&r->reads, ERR_CLOSED);
    repair_done(&r->repair);
    member_change_close(&r->change);
    if (r->local.guard) guard_free(r->local.guard);
    core_heap_drain();
    crash_mark_close(r->crash_mark);
    if (r->disk) disk_close(r->disk);
    uv_handle_t *const handles[] = {(uv_handle_t *)&r->check, (uv_handle_t *)&r->local.wakeup,
                                    (uv_handle_t *)&r->io.ticker};
    bool net = r->net_ours && r->net;
    r->pending = sizeof handles / sizeof *handles + net;
    if (net) net_close(r->net, on_net_closed, r);
    for (size_t i = 0; i < sizeof handles / sizeof *handles; i++) {
        handles[i]->data = r;
        uv_close(handles[i], on_handle_closed);
    }
}

static void on_core_closed(struct raft *core) {
    teardown_last(core->data);
}

static void on_io_closed(struct raft_io *io) {
    struct inner_io *inner = io->impl;
    teardown_last(inner->ctx);
}

static void on_store_closed(void *ctx) {
    struct replica *r = ctx;
    r->local.store = NULL;
    teardown_last(r);
}

static void teardown(struct replica *r) {
    struct local *l = &r->local;
    l->closing = true;
    local_sleep(l);
    snapshots_abandon(&r->snapshots);
    if (l->core_ready)
        raft_close(&l->core, on_core_closed);
    else if (l->peers)
        inner_io_close(&r->io.io, on_io_closed);
    else if (l->store)
        store_close(l->store, on_store_closed, r);
    else
        teardown_last(r);
}

void replica_close(struct replica *r, void (*closed)(void *ctx), void *ctx) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    CHECK(!r->local.closing);
    r->closed = closed;
    r->closed_ctx = ctx;
    teardown(r);
}

/* ---- opening ---- */

static int check_config(const struct replica_config *config, struct err *err) {
    if (config->node_id == 0 || config->heartbeat_ms == 0 || config->election_ms < 2 * config->heartbeat_ms)
        return err_set(err, ERR_INVALID,
                       "the node ID must not be 0, and the election timeout must be at least two heartbeats");
    if (config->member_count > REPLICA_MEMBERS_MAX)
        return err_set(err, ERR_INVALID, "too many members: %u (maximum %u)", config->member_count,
                       REPLICA_MEMBERS_MAX);
    bool found = config->member_count == 0;
    for (unsigned i = 0; i < config->member_count; i++)
        found = found || config->members[i].id == config->node_id;
    return found ? 0
                 : err_set(err, ERR_INVALID, "node %" PRIu64 " is not in the cluster's member list", config->node_id);
}

/* The second crash at the same command: rather than crash again at every start, do nothing and say so. */
static int open_hold(struct replica *r, const struct replica_config *config, struct err *err) {
    const struct crash_found *crashed = &r->crashed;
    int rc = crash_mark_open(config->data_dir, r->disk, &r->admission.known_nodes.identity, config->program_version,
                             config->skip_hold, &r->crash_mark, &r->crashed, err);
    r->applier.crash_mark = r->crash_mark;
    if (rc != 0 || crashed->count < CRASH_HOLD_COUNT) return rc;
    log_event(LOG_ERROR, "hold",
              "position=%" PRIu64 ".%u crashes=%u text=\"this command crashed the master each time it was applied; "
              "start another version, use --skip-hold to retry, or see " CRASH_PROCEDURE "\"",
              crashed->index, crashed->n, crashed->count);
    if (config->hold_ends)
        return err_set(err, ERR_CORRUPT,
                       "log command %" PRIu64 ".%u has crashed this master %u times: run a different Conclave version, "
                       "retry with --skip-hold, or see " CRASH_PROCEDURE,
                       crashed->index, crashed->n, crashed->count);
    r->local.hold = true;
    r->hold_ms = clock_mono_ms();
    return 0;
}

/* Whose directory this is. A pristine one is formatted as ours. */
static int open_identity(struct replica *r, const struct replica_config *config, struct err *err) {
    struct identity ours = {.node_id = config->node_id, .created_ms = clock_wall_ms(), .joined = config->join}, found;
    do
        ours.directory = rng_next(&r->rng);
    while (ours.directory == 0);
    memcpy(ours.cluster_id, config->cluster_id, sizeof ours.cluster_id);
    int rc = identity_read(r->disk, &found, err);
    if (rc == ERR_NOT_FOUND) rc = identity_format(r->disk, &ours, err);
    return rc == 0 ? identity_check(r->disk, &ours, err) : rc;
}

static int open_store(struct replica *r, const struct replica_config *config, struct err *err) {
    int rc = disk_file_open(config->data_dir, r->loop, &r->disk, err);
    if (rc != 0) return rc;
    r->directory.disk = r->disk;
    memcpy(r->stall.disk, r->disk->description, sizeof r->stall.disk);
    rc = open_identity(r, config, err);
    if (rc == 0) rc = admission_open(&r->admission, r->disk, config->reinstall, err);
    if (rc == 0) rc = history_open(&r->history, r->disk, &r->admission.known_nodes.identity, err);
    if (rc == 0) rc = open_hold(r, config, err);
    if (rc != 0) return rc;
    struct store_config store = {.disk = r->disk,
                                 .node_id = config->node_id,
                                 .segment_bytes = config->segment_bytes,
                                 .repairs_itself = true,
                                 .data_dir = config->data_dir};
    memcpy(store.cluster_id, config->cluster_id, sizeof store.cluster_id);
    replica_listen_to_store(r, &store);
    return store_open(&store, &r->local.store, err);
}

/* Where we are, and where the others may be. */
static void addresses_give(const struct replica_config *config, struct peers_config *ret) {
    const char *own = moves_own_address(config);
    _Static_assert(PEER_ADDRESS_MAX == REPLICA_ADDRESS_MAX, "one length of an address");
    if (own) memcpy(ret->own.peer, own, strlen(own) + 1);
    memcpy(ret->own.http, config->http, sizeof ret->own.http);
    memcpy(ret->own.link, config->link, sizeof ret->own.link);
    ret->given.n = config->member_count;
    for (unsigned i = 0; i < config->member_count; i++) {
        ret->given.items[i].id = config->members[i].id;
        memcpy(ret->given.items[i].address, config->members[i].address, PEER_ADDRESS_MAX);
    }
}

static int open_peers(struct replica *r, const struct replica_config *config, struct err *err) {
    r->net = config->net ? config->net : net_open(r->loop);
    r->net_ours = !config->net;
    if (!r->net) return err_set(err, ERR_NOMEM, "out of memory");
    struct peers_config peers = {.net = r->net,
                                 .node_id = config->node_id,
                                 .program_level = config->program_level,
                                 .listen = config->listen,
                                 .tls = config->tls,
                                 .election_ms = config->election_ms,
                                 .directory = r->admission.known_nodes.identity.directory};
    memcpy(peers.cluster_id, config->cluster_id, sizeof peers.cluster_id);
    _Static_assert(sizeof peers.program_version == REPLICA_VERSION_MAX, "one length of a version");
    memcpy(peers.program_version, config->program_version, sizeof peers.program_version);
    addresses_give(config, &peers);
    replica_listen_to_peers(r, &peers);
    return peers_open(&peers, &r->local.peers, err);
}

/* What the core or the store said, as ours. */
static int open_error(struct replica *r, int raft_rc, const char *doing, struct err *err) {
    const struct err *why = store_error(r->local.store);
    if (why && why->code != 0) {
        err_set(err, why->code, "%s", why->text);
        return err_wrap(err, "%s", doing);
    }
    return err_set(err, raft_rc == RAFT_CORRUPT ? ERR_CORRUPT : ERR_IO, "%s: %s", doing, raft_strerror(raft_rc));
}

static int bootstrap(struct replica *r, const struct replica_config *config, struct err *err) {
    struct raft_configuration configuration;
    raft_configuration_init(&configuration);
    int rc = 0;
    for (unsigned i = 0; i < config->member_count && rc == 0; i++)
        rc = raft_configuration_add(&configuration, config->members[i].id, config->members[i].address, RAFT_VOTER);
    if (rc != 0) rc = err_set(err, ERR_INVALID, "member %u: %s", config->member_count, raft_strerror(rc));
    if (rc == 0 && config->member_count > 0 && !r->admission.known_nodes.identity.joined) {
        rc = raft_bootstrap(&r->local.core, &configuration);
        if (rc == RAFT_CANTBOOTSTRAP)
            rc = 0;
        else if (rc != 0)
            rc = open_error(r, rc, "creating the log", err);
    }
    raft_configuration_close(&configuration);
    return rc;
}

static int open_core(struct replica *r, const struct replica_config *config, struct err *err) {
    struct local *l = &r->local;
    struct guard_config guard = {.election_ms = config->election_ms,
                                 .heartbeat_ms = config->heartbeat_ms,
                                 .install_snapshot_ms = INNER_IO_INSTALL_MS};
    replica_listen_to_guard(r, &guard);
    l->guard = guard_new(&r->outer, &r->io.io, &guard);
    if (!l->guard) return err_set(err, ERR_NOMEM, "out of memory");
    const char *address = config->listen;
    for (unsigned i = 0; i < config->member_count; i++)
        if (config->members[i].id == config->node_id) address = config->members[i].address;
    replica_listen_to_core(r);
    int rc = raft_init(&l->core, &r->outer, &r->fsm, config->node_id, address);
    if (rc != 0) return err_set(err, ERR_NOMEM, "failed to start Raft: %s", raft_strerror(rc));
    l->core_ready = true;
    l->core.data = r;
    snapshots_start(&r->snapshots);
    if (l->hold) return 0; /* the core stays as it was initialised: without log, term and members */
    rc = bootstrap(r, config, err);
    if (rc != 0) return rc;
    rc = guard_start(l->guard);
    if (rc != 0) return open_error(r, rc, "loading the log", err);
    struct store_stats loaded;
    store_stats(l->store, &loaded);
    if (loaded.reinstalled) history_forget_applied(&r->history);
    admission_start(&r->admission);
    rc = repair_start(&r->repair, err);
    return rc == 0 ? applier_restore_first(&r->applier, err) : rc;
}

static void init(struct replica *r, uv_loop_t *loop, const struct replica_config *config,
                 const struct replica_app *app) {
    struct local *l = &r->local;
    core_heap_install();
    r->magic = REPLICA_MAGIC;
    r->loop = loop;
    rng_seed_system(&r->rng);
    CHECK(uv_check_init(loop, &r->check) == 0);
    r->check.data = r;
    local_init(l, loop, config, app);
    inner_io_init(&r->io, l, loop);
    applier_init(&r->applier, l);
    proposals_init(&r->proposals, l, &r->applier);
    snapshots_init(&r->snapshots, l, &r->applier);
    reads_init(&r->reads, l, &r->applier);
    history_init(&r->history, l, &r->applier);
    snapshot_files_init(&r->snapshot_files, l, &r->history);
    data_directory_init(&r->directory, l);
    repair_init(&r->repair, l, &r->history, &r->membership);
    admission_init(&r->admission, l, &r->history, &r->directory, &r->repair);
    peer_healths_init(&r->healths, l, &r->applier);
    pace_init(&r->pace, l, &r->healths);
    health_monitor_init(&r->monitor, l, &r->healths, &r->pace);
    membership_init(&r->membership, l);
    member_change_init(&r->change, l, &r->directory, &r->healths, &r->monitor, &r->proposals);
    disk_space_init(&r->space, l, &r->healths, &r->change);
    disk_stall_init(&r->stall, l, &r->healths, &r->change, &r->history, &r->directory);
    scrubber_init(&r->scrubber, l, &r->directory, &r->admission.known_nodes);
    replica_listen_to_io(r);
}

/* Who the members are is written in the log; another address in our settings counts once it works (moves.h). */
static void compare_members(const struct replica *r, const struct replica_config *config) {
    for (unsigned i = 0; i < config->member_count; i++) {
        const struct replica_member *given = &config->members[i];
        const struct raft_server *server = core_member(&r->local.core, given->id);
        if (server && strcmp(server->address, given->address) != 0)
            log_event(LOG_WARN, "member_address_differs", "node=%" PRIu64 " given=%s in_log=%s", given->id,
                      given->address, server->address);
    }
}

int replica_open(uv_loop_t *loop, const struct replica_config *config, const struct replica_app *app,
                 struct replica **ret, struct err *err) {
    int rc = check_config(config, err);
    if (rc != 0) return rc;
    struct replica *r = calloc(1, sizeof *r);
    if (!r) return err_set(err, ERR_NOMEM, "out of memory");
    init(r, loop, config, app);
    rc = open_store(r, config, err);
    if (rc == 0) rc = open_peers(r, config, err);
    if (rc == 0) rc = open_core(r, config, err);
    if (rc != 0) {
        teardown(r);
        return rc;
    }
    const struct raft *core = &r->local.core;
    membership_follow(&r->membership);
    compare_members(r, config);
    CHECK(uv_check_start(&r->check, on_turn) == 0);
    local_wake(&r->local);
    if (core_members(core)->n == 0 && store_non_voting(r->local.store) == 0)
        log_event(LOG_INFO, "waiting_to_be_added", "node=%" PRIu64 " listen=%s", config->node_id, config->listen);
    log_event(LOG_INFO, "replica_open",
              "node=%" PRIu64 " listen=%s term=%" PRIu64 " last=%" PRIu64 " snapshot=%" PRIu64, config->node_id,
              config->listen, core_term(core), core_last_index(core), core_snapshot_index(core));
    *ret = r;
    return 0;
}
