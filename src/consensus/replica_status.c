/* SPDX-License-Identifier: Apache-2.0
 * Status, counters, alarms, and the entries of its log. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "consensus/replica_private.h"
#include "net/address.h"

static void status_peer(const struct replica *r, const struct raft_server *server, const struct guard_status *guard,
                        struct replica_peer_status *ret) {
    *ret = (struct replica_peer_status){.id = server->id, .voter = server->role == RAFT_VOTER, .contact_ms = -1};
    (void)snprintf(ret->address, sizeof ret->address, "%s", server->address);
    ret->sync_ms = pace_sync_ms(&r->pace, server->id);
    ret->round_trip_ms = pace_round_trip_ms(&r->pace, server->id);
    struct peers_status peer = {0};
    if (server->id == r->local.id) {
        const char *own = moves_own_address(&r->local.config);
        if (own && guard->view.leader_id == 0) /* it may have moved, and the others have not found it */
            (void)snprintf(ret->address, sizeof ret->address, "%s", own);
        ret->connected = true;
        ret->program_level = r->local.config.program_level;
        memcpy(ret->program_version, r->local.config.program_version, sizeof ret->program_version);
        ret->contact_ms = 0;
        ret->match_index = guard->stored_index;
    } else if (peers_status(r->local.peers, server->id, &peer)) {
        ret->connected = peer.connected;
        ret->contact_ms = peer.contact_ms;
        memcpy(ret->http, peer.told.http, sizeof ret->http);
        memcpy(ret->link, peer.told.link, sizeof ret->link);
        if (peer.source && !strcmp(peer.told.peer, server->address))
            (void)snprintf(ret->source, sizeof ret->source, "%.47s", peer.source->host);
        ret->refused = admission_refusal(&r->admission, server->id);
        (void)snprintf(ret->fault, sizeof ret->fault, "%s", peer.fault);
        ret->program_level = peer.program_level;
        memcpy(ret->program_version, peer.program_version, sizeof ret->program_version);
    }
    for (unsigned i = 0; i < guard->peer_count; i++)
        if (guard->peers[i].id == server->id) ret->match_index = guard->peers[i].match_index;
}

void replica_status(struct replica *r, struct replica_status *ret) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    memset(ret, 0, sizeof *ret);
    struct guard_status guard;
    guard_status(r->local.guard, &guard);
    ret->role = replica_role_of(&guard.view);
    ret->node_id = r->local.id;
    ret->hold = r->local.hold;
    ret->disk_stalled = disk_stalled(&r->stall);
    ret->term = guard.view.term;
    ret->leader_id = guard.view.leader_id;
    ret->first_index = guard.first_index;
    ret->last_index = guard.last_index;
    ret->commit_index = guard.commit_index;
    ret->applied_index = applier_index(&r->applier);
    ret->snapshot_index = guard.snapshot_index;
    ret->leader_since_ms = r->leader_ms ? (int64_t)(clock_mono_ms() - r->leader_ms) : -1;
    if (r->local.store) {
        struct store_stats store;
        store_stats(r->local.store, &store);
        ret->log_bytes = store.log_bytes;
        ret->writes = store.syncs;
        if (store.sync_latency) ret->fsync_p99_us = latency_at(store.sync_latency, 990);
        ret->disk_free_bytes = r->space.found.free_bytes;
        ret->disk_soft_bytes = r->space.found.soft_bytes;
        ret->disk_copies = r->disk->copies;
        ret->space = r->space.level;
    }
    uint64_t changing = core_members_uncommitted_index(&r->local.core);
    ret->configuration_index = changing ? changing : core_members_index(&r->local.core);
    ret->change_ms = r->change.busy ? (int64_t)(clock_mono_ms() - r->change.since_ms) : -1;
    ret->change = r->change.type;
    ret->change_id = r->change.id;
    ret->pending_commands = r->proposals.waiting_commands;
    ret->pending_bytes = r->proposals.waiting_bytes;
    const struct raft_configuration *members = core_members(&r->local.core);
    for (unsigned i = 0; i < members->n && ret->peer_count < REPLICA_MEMBERS_MAX; i++)
        status_peer(r, &members->servers[i], &guard, &ret->peers[ret->peer_count++]);
    health_monitor_judge(&r->monitor, &ret->health);
}

/* X(name of the field). */
#define PEERS_COUNTERS(X)                                                                                              \
    X(sent)                                                                                                            \
    X(received)                                                                                                        \
    X(unsent)                                                                                                          \
    X(malformed)                                                                                                       \
    X(refused)                                                                                                         \
    X(dials)                                                                                                           \
    X(welcomes)                                                                                                        \
    X(deaths)                                                                                                          \
    X(snapshots_sent)                                                                                                  \
    X(snapshots_received)                                                                                              \
    X(snapshots_failed)                                                                                                \
    X(silent)

void replica_latencies(struct replica *r, struct replica_latencies *ret) {
    static const struct latency none;
    CHECK_MAGIC(r, REPLICA_MAGIC);
    struct store_stats store = {0};
    if (r->local.store) store_stats(r->local.store, &store);
    *ret = (struct replica_latencies){.fsync = store.sync_latency ? store.sync_latency : &none,
                                      .commit = &r->proposals.commits,
                                      .election = &r->elections,
                                      .loop_gap = &r->io.gaps};
}

void replica_counters(struct replica *r, void (*cb)(void *ctx, const char *name, uint64_t value), void *ctx) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    const struct guard_counters *guard = guard_counters(r->local.guard);
#define TELL(name, why) cb(ctx, "guard_" #name, guard->name);
    GUARD_COUNTERS(TELL)
#undef TELL
    cb(ctx, "loop_slices", r->slices);
    cb(ctx, "loop_slice_max_us", r->slice_max_us);
    cb(ctx, "loop_slices_over_10ms", r->slices_over_10ms);
    if (!r->local.peers) return;
    const struct peers_counters *peers = peers_counters(r->local.peers);
#define TELL(name) cb(ctx, "peers_" #name, peers->name);
    PEERS_COUNTERS(TELL)
#undef TELL
}

static void alarm_hold(const struct replica *r, struct alarms *ret) {
    if (!r->local.hold) return;
    char advice[512], before[CRASH_POSITION_BYTES];
    (void)snprintf(advice, sizeof advice,
                   "inspect the command with `conclave log show %" PRIu64 ".%u --data-dir DIR`; run a different "
                   "Conclave version, or try --skip-hold. If no master can apply it, run `conclave snapshot save FILE "
                   "--data-dir DIR --index %s` on this host and restore that file, which drops this command and all "
                   "later ones (" CRASH_PROCEDURE ")",
                   r->crashed.index, r->crashed.n, crash_position_before(r->crashed.index, r->crashed.n, before));
    alarms_add(ret, ALARM_HOLD, r->hold_ms, advice,
               "log command %" PRIu64 ".%u has crashed this master %u times: the master has stopped applying entries, "
               "voting and acknowledging writes",
               r->crashed.index, r->crashed.n, r->crashed.count);
}

void replica_alarms(struct replica *r, struct alarms *ret) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    alarm_hold(r, ret);
    disk_space_alarms(&r->space, ret);
    disk_stall_alarms(&r->stall, ret);
    data_directory_alarms(&r->directory, ret);
    scrubber_alarms(&r->scrubber, ret);
    peer_healths_alarms(&r->healths, ret);
    health_monitor_alarms(&r->monitor, ret);
    admission_alarms(&r->admission, ret);
    repair_alarms(&r->repair, ret);
    history_alarms(&r->history, ret);
}

int replica_log_read(struct replica *r, uint64_t from, unsigned count,
                     void (*cb)(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len),
                     void *ctx, uint64_t *ret_first, struct err *err) {
    CHECK_MAGIC(r, REPLICA_MAGIC);
    const struct raft *core = &r->local.core;
    uint64_t first = core_first_index(core), commit = core_commit_index(core);
    if (from < first) {
        *ret_first = first;
        return err_set(err, ERR_NOT_FOUND,
                       "entry %" PRIu64 " is no longer in the log; the oldest available entry is %" PRIu64, from,
                       first);
    }
    if (from > commit)
        return err_set(err, ERR_NOT_FOUND,
                       "entry %" PRIu64 " is not committed on this master; the last committed entry is %" PRIu64, from,
                       commit);
    for (unsigned i = 0; i < count && from + i <= commit; i++) {
        const struct raft_entry *entry = core_entry(core, from + i);
        if (!entry) break;
        cb(ctx, from + i, entry->term, entry->type, entry->buf.base, entry->buf.len);
    }
    return 0;
}
