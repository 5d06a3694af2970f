/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/disk_stall.h"

#include <inttypes.h>

#include "base/log.h"
#include "consensus/log/store.h"
#include "wire/health/master_alarms.h"

#define LOOK_MS       100u
#define DEBT_WRITE_MS 2500u /* the most that one write adds */
#define DEBT_SLOW_MS  4000u /* from here on the disk is slow */
#define DEBT_FAST_MS  1000u /* and below this it is not any more */
#define DEBT_MAX_MS   6000u
#define FORGET_MS     20000u /* without a slow write, until the alarm ends: a quiet log shows no fast ones either */
#define HUNG_MS       10000u /* beyond its last slow write; then a slow disk is better than ours */

void disk_stall_init(struct disk_stall *s, struct local *local, const struct peer_healths *healths,
                     struct member_change *change, struct history *history, struct data_directory *directory) {
    *s = (struct disk_stall){
        .local = local, .healths = healths, .change = change, .probe = {.history = history, .directory = directory}};
}

static bool log_stalled(const struct disk_stall *s) {
    return s->waited_ms >= DISK_STALL_MS;
}

bool disk_stalled(const struct disk_stall *s) {
    return log_stalled(s) || s->probe.failing_ms != 0;
}

uint32_t disk_stall_status(const struct disk_stall *s) {
    if (disk_stalled(s)) return PEER_STATUS_DISK_STALLED | PEER_STATUS_SLOW_WRITES;
    return s->debt_ms + s->waited_ms >= DISK_SLOW_WRITE_MS ? PEER_STATUS_SLOW_WRITES : 0;
}

/* ---- handing over ---- */

static bool hangs(const struct disk_stall *s) {
    return s->waited_ms >= HUNG_MS + s->slow_write_ms;
}

static bool has_stored_ours(const struct disk_stall *s, uint64_t id) {
    struct guard_status status;
    guard_status(s->local->guard, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        if (status.peers[i].id == id) return status.peers[i].match_index >= status.stored_index;
    return false;
}

/* Whether `id` would store an entry much sooner than we do. */
static bool syncs_faster(const struct disk_stall *s, uint64_t id) {
    const struct peer_health *health = peer_healths_of(s->healths, id);
    if (!health || !member_change_is_level(s->change, id) || (health->status & PEER_STATUS_NON_VOTING)) return false;
    if (hangs(s)) return true;
    if (!has_stored_ours(s, id)) return false; /* what it tells of its disk may be from before it fell behind */
    uint64_t ours_ms = s->waited_ms > s->slow_write_ms ? s->waited_ms : s->slow_write_ms;
    return !(health->status & PEER_STATUS_SLOW_WRITES) && health->sync_us / 1000 < ours_ms / 2;
}

/* A majority must store each entry. If it needs us or a disk like ours for that, another leader is no faster. */
static bool fast_majority(const struct disk_stall *s) {
    const struct raft_configuration *members = core_members(&s->local->core);
    unsigned fast = 0;
    for (unsigned i = 0; i < members->n; i++)
        fast += members->servers[i].role == RAFT_VOTER && syncs_faster(s, members->servers[i].id);
    return fast > core_voters(&s->local->core) / 2;
}

/* A master with a full disk would hand back at once. */
static bool leads_better(const struct disk_stall *s, uint64_t id) {
    return syncs_faster(s, id) && (hangs(s) || peer_healths_of(s->healths, id)->space < REPLICA_SPACE_HARD);
}

/* Returns the voter that has stored most, or 0. It must have all that we have, and more if our disk hangs. */
static uint64_t heir(const struct disk_stall *s) {
    struct guard_status status;
    guard_status(s->local->guard, &status);
    uint64_t best = 0, needed = status.stored_index + (s->slow_since_ms == 0);
    for (unsigned i = 0; i < status.peer_count; i++) {
        const struct guard_peer_status *peer = &status.peers[i];
        if (!peer->voter || peer->match_index < needed || !leads_better(s, peer->id)) continue;
        needed = peer->match_index + 1;
        best = peer->id;
    }
    return best;
}

static void hand_over(struct disk_stall *s, uint64_t now_ms) {
    if (!local_leads(s->local) || now_ms - s->handed_ms < DISK_STALL_MS || !fast_majority(s)) return;
    struct replica_change change = {.type = REPLICA_TRANSFER, .id = heir(s)};
    change.cause = s->slow_since_ms == 0 || hangs(s) ? ELECTION_DISK_HUNG : ELECTION_DISK_SLOW;
    if (change.id != 0 && member_change_ask(s->change, &change, NULL, NULL, NULL) == 0) s->handed_ms = now_ms;
}

/* ---- watching the writes ---- */

static uint64_t least(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* A look is much shorter than a slow write, so at most one of these writes was slow. */
static void debt_note(struct disk_stall *s, uint64_t writes, uint64_t took_ms, uint64_t now_ms) {
    if (took_ms >= DISK_SLOW_WRITE_MS) {
        s->debt_ms = least(s->debt_ms + least(took_ms, DEBT_WRITE_MS), DEBT_MAX_MS);
        s->slow_write_ms = took_ms;
        s->slow_write_at_ms = now_ms;
    } else {
        for (; writes > 0 && s->debt_ms > 0; writes--)
            s->debt_ms = s->debt_ms * 3 / 4;
    }
    if (s->debt_ms == 0) s->slow_write_ms = 0;
    bool was_slow = s->slow_since_ms != 0,
         slow = s->debt_ms >= (was_slow ? DEBT_FAST_MS : DEBT_SLOW_MS) && now_ms - s->slow_write_at_ms < FORGET_MS;
    if (slow && !was_slow) log_event(LOG_WARN, "disk_slow", "write_ms=%" PRIu64, s->slow_write_ms);
    if (slow != was_slow) s->slow_since_ms = slow ? now_ms : 0;
}

/* It counts looks instead of reading the clock, so that a process that was paused does not blame its disk. */
void disk_stall_tick(struct disk_stall *s, uint64_t now_ms) {
    if (!local_runs(s->local) || !s->local->store || now_ms - s->looked_ms < LOOK_MS) return;
    struct store_stats store;
    store_stats(s->local->store, &store);
    bool was_stalled = disk_stalled(s), waits = store.pending_bytes > 0 && store.groups == s->writes;
    uint64_t writes_us = store.sync_latency ? store.sync_latency->sum_us : 0;
    uint64_t took_ms = (writes_us - s->writes_us) / 1000, waited_ms = s->waited_ms;
    debt_note(s, store.groups - s->writes, took_ms, now_ms);
    disk_probe_step(&s->probe, &store, store.groups != s->writes && took_ms < DISK_STALL_MS, LOOK_MS);
    s->waited_ms = waits ? s->waited_ms + LOOK_MS : 0;
    s->writes = store.groups;
    s->writes_us = writes_us;
    s->looked_ms = now_ms;
    if (was_stalled && !disk_stalled(s)) log_event(LOG_INFO, "disk_resumed", "waited_ms=%" PRIu64, waited_ms);
    if (disk_stalled(s) && !was_stalled)
        log_event(LOG_WARN, "disk_stalled", "waiting_bytes=%" PRIu64, store.pending_bytes);
    if (log_stalled(s) || s->slow_since_ms != 0) hand_over(s, now_ms);
}

void disk_stall_alarms(const struct disk_stall *s, struct alarms *ret) {
    const char *advice = master_fault_advice(MASTER_FAULT_DISK_STALLED);
    if (log_stalled(s))
        alarms_add(ret, ALARM_DISK_STALLED, s->looked_ms - s->waited_ms, advice,
                   "no log write has completed on this master's disk for %" PRIu64 " s: %s", s->waited_ms / 1000,
                   s->disk);
    else if (disk_stalled(s))
        alarms_add(ret, ALARM_DISK_STALLED, s->looked_ms - s->probe.failing_ms, advice,
                   "disk test writes have hung or failed for %" PRIu64 " s: %s", s->probe.failing_ms / 1000, s->disk);
    else if (s->slow_since_ms != 0)
        alarms_add(ret, ALARM_DISK_SLOW, s->slow_since_ms,
                   "check the disk's health and load (dmesg, iostat); leadership moves if a majority of masters have "
                   "faster disks",
                   "log writes to this master's disk take %" PRIu64 " ms: %s", s->slow_write_ms, s->disk);
}
