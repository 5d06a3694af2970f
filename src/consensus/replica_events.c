/* SPDX-License-Identifier: Apache-2.0
 * What the layers below the replica call: store, peers, guard and core. Each call goes to the parts that it
 * concerns. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/entry.h"
#include "consensus/replica/app_loader.h"
#include "consensus/replica_private.h"

static struct replica *of(void *ctx) {
    struct replica *r = ctx;
    CHECK_MAGIC(r, REPLICA_MAGIC);
    return r;
}

/* The PEER_STATUS_* bits of this master. */
static uint32_t own_status(const struct replica *r) {
    uint32_t status = admission_status(&r->admission) | disk_stall_status(&r->stall);
    if (r->local.hold || history_replaced(&r->history)) status |= PEER_STATUS_WITHDRAWN;
    return status;
}

/* ---- the inner raft_io ---- */

static void on_loaded(void *ctx, const struct raft_snapshot *snapshot, uint64_t first, const struct raft_entry *entries,
                      size_t n) {
    membership_loaded(&of(ctx)->membership, snapshot, first, entries, n);
}

/* A follower that is receiving a slow entry counts toward the quorum, even while congestion delays its responses. */
static void slow_links_tick(struct local *l, uint64_t now_ms) {
    bool slow = local_runs(l) && peers_check_slow_links(l->peers, now_ms);
    l->transit_ms = slow ? PEERS_TRANSIT_MS : 0;
    if (!slow) return;
    const struct raft_configuration *members = core_members(&l->core);
    for (unsigned i = 0; i < members->n; i++)
        if (local_sending_slowly(l, members->servers[i].id)) guard_peer_alive(l->guard, members->servers[i].id);
}

static bool on_tick(void *ctx, uint64_t now_ms) {
    struct replica *r = of(ctx);
    slow_links_tick(&r->local, now_ms);
    pace_tick(&r->pace);
    disk_space_tick(&r->space, now_ms);
    disk_stall_tick(&r->stall, now_ms);
    data_directory_tick(&r->directory, now_ms);
    snapshot_files_tick(&r->snapshot_files);
    snapshots_tick(&r->snapshots);
    scrubber_tick(&r->scrubber, now_ms);
    reads_tick(&r->reads);
    history_tick(&r->history, now_ms);
    admission_tick(&r->admission);
    if (admission_takes_part(&r->admission)) repair_tick(&r->repair, now_ms);
    health_monitor_tick(&r->monitor, own_status(r), r->space.level, now_ms);
    return admission_ticks(&r->admission);
}

void replica_listen_to_io(struct replica *r) {
    r->io.on_loaded = on_loaded;
    r->io.on_tick = on_tick;
    r->io.ctx = r;
}

/* ---- the store ---- */

static void on_store_fatal(void *data, const struct err *err) {
    bool for_good = err->code == ERR_CORRUPT || err->code == ERR_INCOMPATIBLE;
    local_fail(&of(data)->local, for_good ? 4 : 1, "%s", err->text);
}

void replica_listen_to_store(struct replica *r, struct store_config *ret) {
    ret->fatal = on_store_fatal;
    ret->data = r;
    app_loader_ops(&r->local.app, &ret->loader);
}

/* ---- the peers ---- */

static void on_message(void *ctx, struct raft_message *message) {
    struct replica *r = of(ctx);
    bool wanted =
        local_runs(&r->local) && admission_passes(&r->admission, message) && history_agrees(&r->history, message);
    if (wanted) disk_space_trim(&r->space, message);
    if (!wanted || !inner_io_deliver(&r->io, message)) peer_message_free(message);
}

/* The leader's heartbeats wait behind a large entry, so the core gets a substitute. It resets the election timer
 * and is answered, which preserves the leader's quorum. It is safe because it verifies no entry and commits nothing,
 * and because reads are confirmed by their own probes. */
static void on_receiving(void *ctx, uint64_t id, const char *address) {
    struct replica *r = of(ctx);
    struct raft_message heartbeat = {.type = RAFT_IO_APPEND_ENTRIES, .server_id = id, .server_address = address};
    if (!local_runs(&r->local) || guard_term_leader(r->local.guard) != id) return;
    heartbeat.append_entries = (struct raft_append_entries){.term = core_term(&r->local.core)};
    if (admission_passes(&r->admission, &heartbeat)) (void)inner_io_deliver(&r->io, &heartbeat);
}

static void on_dead(void *ctx, uint64_t id) {
    struct replica *r = of(ctx);
    if (local_runs(&r->local)) guard_peer_dead(r->local.guard, id);
}

/* A master that declares a loss shows only that its term has not gone back. Peers admit it unless they know that it had
 * entries of a later term, which proves that its directory is an older copy (history.h). */
static struct log_place on_end(void *ctx) {
    struct replica *r = of(ctx);
    if (r->local.hold) return (struct log_place){0};
    if (admission_non_voting(&r->admission)) return (struct log_place){1, core_term(&r->local.core) + 1};
    return history_end(&r->history);
}

static int on_meet(void *ctx, const struct peer_hello *hello) {
    struct replica *r = of(ctx);
    int rc = admission_meet(&r->admission, hello);
    if (rc == 0) health_monitor_on_hello(&r->monitor, hello);
    return rc;
}

static void on_accepted(void *ctx, uint64_t id) {
    struct replica *r = of(ctx);
    admission_accepted(&r->admission, id);
    health_monitor_probe(&r->monitor, id);
}

static void on_disowned(void *ctx, uint64_t id, enum peer_refusal why) {
    admission_disowned(&of(ctx)->admission, id, why);
}

static void on_introduced(void *ctx, uint64_t from, const struct peer_members *members) {
    membership_introduced(&of(ctx)->membership, from, members);
}

static void on_removed(void *ctx, uint64_t by, uint64_t index) {
    membership_removed(&of(ctx)->membership, by, index);
}

/* What our next PING says. */
static void on_ping(void *ctx, struct peer_health *ret) {
    struct replica *r = of(ctx);
    ret->space = r->space.level;
    ret->free_bytes = r->space.found.free_bytes;
    ret->memory_bytes = r->local.config.memory_bytes;
    ret->wall_ms = clock_system_ms();
    ret->hash_kind = r->local.config.hash_kind;
    ret->status = own_status(r);
    ret->sync_us = pace_own_sync_us(&r->pace);
    ret->held = history_held(&r->history);
    peer_healths_marks(&r->healths, ret->marks);
    health_monitor_report(&r->monitor, ret->links);
}

/* What a PING has said. */
static void on_pinged(void *ctx, uint64_t id, const struct peer_health *health) {
    struct replica *r = of(ctx);
    if (!local_runs(&r->local)) return;
    history_note_member(&r->history, id, admission_directory_of(&r->admission, id), health);
    peer_healths_note(&r->healths, id, health);
    health_monitor_on_ping(&r->monitor, id);
}

static void on_note(void *ctx, uint64_t id, const uint8_t *data, size_t len) {
    struct replica *r = of(ctx);
    if (health_monitor_is_probe(data, len) || handover_receive(&r->handover, data, len)) return;
    if (repair_receive(&r->repair, id, data, len)) return;
    if (local_runs(&r->local) && r->local.app.note) r->local.app.note(r->local.app.ctx, id, data, len);
}

void replica_note(struct replica *r, uint64_t id, const uint8_t *data, size_t len) {
    if (local_runs(&r->local)) peers_note(r->local.peers, id, data, len);
}

void replica_listen_to_peers(struct replica *r, struct peers_config *ret) {
    ret->ctx = r;
    ret->on_message = on_message;
    ret->on_receiving = on_receiving;
    ret->on_dead = on_dead;
    ret->log_end = on_end;
    ret->on_hello = on_meet;
    ret->on_accepted = on_accepted;
    ret->on_disowned = on_disowned;
    ret->on_introduced = on_introduced;
    ret->on_removed = on_removed;
    ret->own_health = on_ping;
    ret->on_health = on_pinged;
    ret->on_note = on_note;
    snapshot_files_ops(&r->snapshot_files, &ret->files);
}

/* ---- the guard ---- */

static uint64_t now_cb(void *ctx) {
    (void)ctx;
    return clock_mono_ms();
}

static uint64_t rng_cb(void *ctx) {
    return rng_next(&of(ctx)->rng);
}

static int on_vote(void *ctx, uint64_t term, uint64_t voted_for) {
    struct replica *r = of(ctx);
    uint64_t began_us = clock_mono_us();
    int rc = store_set_vote(r->local.store, term, voted_for);
    pace_note_syncs(&r->pace, STORE_VOTE_SYNCS, clock_mono_us() - began_us);
    return rc;
}

static struct guard_pace on_pace(void *ctx, uint64_t id) {
    return pace_of(&of(ctx)->pace, id);
}

static int on_first_entry(void *ctx, uint64_t term, struct raft_buffer *ret) {
    const struct replica_app *app = &of(ctx)->local.app;
    struct buf command;
    buf_init(&command, ENTRY_COMMAND_MAX);
    app->first_command(app->ctx, term, &command);
    struct entry_builder builder;
    entry_builder_init(&builder);
    int rc = command.failed ? ERR_NOMEM : entry_builder_add(&builder, command.data, command.len);
    if (rc == 0) {
        ret->len = entry_builder_size(&builder);
        ret->base = raft_malloc(ret->len);
        if (!ret->base) rc = ERR_NOMEM;
    }
    if (rc == 0) entry_builder_encode(&builder, ret->base);
    entry_builder_done(&builder);
    buf_done(&command);
    return rc;
}

/* A reinstalled node may have only the beginning of the log so far, from the time when it was the only voter. */
static bool has_lost_entries(void *ctx) {
    const struct store *store = of(ctx)->local.store;
    return store && store_non_voting(store) != 0;
}

static void on_changed(void *ctx, const struct guard_view *view) {
    struct replica *r = of(ctx);
    r->local.view = *view;
    local_wake(&r->local);
}

static void on_truncated(void *ctx) {
    struct replica *r = of(ctx);
    r->local.store = NULL;
    local_fail(&r->local, 1, "%s; the master resumes from that point when restarted", r->truncated_why);
}

static void on_guard_fatal(void *ctx, enum guard_fatal kind, const char *why) {
    struct replica *r = of(ctx);
    switch (kind) {
    case GUARD_FATAL_BREACH:
        /* Going on for one more instruction may damage more; the core file tells what happened. */
        log_event(LOG_ERROR, "guard_breach", "why=\"%s\"", why);
        abort();
    case GUARD_FATAL_RESTART:
        (void)snprintf(r->truncated_why, sizeof r->truncated_why, "%s", why);
        inner_io_stop_ticks(&r->io);
        store_close(r->local.store, on_truncated, r);
        break;
    default:
        local_fail(&r->local, 1, "%s", why);
    }
}

void replica_listen_to_guard(struct replica *r, struct guard_config *ret) {
    ret->ctx = r;
    ret->now_ms = now_cb;
    ret->rng = rng_cb;
    ret->store_vote = on_vote;
    ret->pace = on_pace;
    ret->first_entry = on_first_entry;
    ret->has_lost_entries = has_lost_entries;
    ret->changed = on_changed;
    ret->fatal = on_guard_fatal;
}

/* ---- the core's state machine: deep inside the core, so all is only noted ---- */

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result) {
    struct replica *r = of(fsm->data);
    *result = NULL;
    uint64_t index = guard_apply_index(r->local.guard);
    if (index == 0 || r->local.failed) return RAFT_SHUTDOWN; /* the process ends */
    uint64_t term = core_term_at(&r->local.core, index);
    CHECK(term != 0);
    int rc = applier_add_entry(&r->applier, index, term, buf);
    if (rc == 0) snapshots_count_entry(&r->snapshots, buf->len);
    return rc;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs) {
    return snapshots_take(&of(fsm->data)->snapshots, bufs, n_bufs);
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf) {
    return snapshots_restore(&of(fsm->data)->snapshots, buf);
}

void replica_listen_to_core(struct replica *r) {
    r->fsm = (struct raft_fsm){
        .version = 1, .data = r, .apply = fsm_apply, .snapshot = fsm_snapshot, .restore = fsm_restore};
}
