/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/disk_stall.h"

#include <inttypes.h>

#include "base/log.h"
#include "consensus/log/store.h"

#define LOOK_MS 100u

void disk_stall_init(struct disk_stall *s, struct local *local, struct member_change *change) {
    *s = (struct disk_stall){.local = local, .change = change};
}

bool disk_stalled(const struct disk_stall *s) {
    return s->waited_ms >= DISK_STALL_MS;
}

/* Returns a voter that has stored entries for which our disk still waits, or 0. If all disks hang, nobody would lead
 * better. */
static uint64_t voter_ahead(const struct disk_stall *s) {
    struct guard_status status;
    guard_status(s->local->guard, &status);
    uint64_t best = 0, stored = status.stored_index;
    for (unsigned i = 0; i < status.peer_count; i++) {
        const struct guard_peer_status *peer = &status.peers[i];
        if (!peer->voter || peer->match_index <= stored || !member_change_is_level(s->change, peer->id)) continue;
        stored = peer->match_index;
        best = peer->id;
    }
    return best;
}

static void hand_over(struct disk_stall *s, uint64_t now_ms) {
    if (!local_leads(s->local) || now_ms - s->handed_ms < DISK_STALL_MS) return;
    struct replica_change change = {.type = REPLICA_TRANSFER, .id = voter_ahead(s)};
    if (change.id != 0 && member_change_ask(s->change, &change, NULL, NULL, NULL) == 0) s->handed_ms = now_ms;
}

/* It counts looks instead of reading the clock, so that a process that was paused does not blame its disk. */
void disk_stall_tick(struct disk_stall *s, uint64_t now_ms) {
    if (!local_runs(s->local) || !s->local->store || now_ms - s->looked_ms < LOOK_MS) return;
    struct store_stats store;
    store_stats(s->local->store, &store);
    bool was_stalled = disk_stalled(s), waits = store.pending_bytes > 0 && store.groups == s->writes;
    if (was_stalled && !waits) log_event(LOG_INFO, "disk_resumed", "waited_ms=%" PRIu64, s->waited_ms);
    s->waited_ms = waits ? s->waited_ms + LOOK_MS : 0;
    s->writes = store.groups;
    s->looked_ms = now_ms;
    if (!disk_stalled(s)) return;
    if (!was_stalled) log_event(LOG_WARN, "disk_stalled", "waiting_bytes=%" PRIu64, store.pending_bytes);
    hand_over(s, now_ms);
}

void disk_stall_alarms(const struct disk_stall *s, struct alarms *ret) {
    if (!disk_stalled(s)) return;
    alarms_add(ret, "DISK_STALLED", s->looked_ms - s->waited_ms,
               "check the disk of its data directory (dmesg, iostat); the master resumes when the disk does",
               "its disk has finished no write of the log for %" PRIu64 " s", s->waited_ms / 1000);
}
