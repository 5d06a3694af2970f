/* SPDX-License-Identifier: Apache-2.0
 * Restored disks and clones. This file also states, from the faults alone, when the manual admits a loss of writes, and
 * when it says that a volume waits for an operator. Anything else is a broken invariant. */
#include "model.h"

struct host *host_of(const uint8_t uuid[16]) {
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        if (uuid_same(h->uuid, uuid)) return h;
    return NULL;
}

bool has_every_row(const struct disk *disk) {
    for (size_t i = 0; i < ROWS / 64; i++)
        if (model.acknowledged.bits[i] & ~disk->rows.bits[i]) return false;
    return true;
}

static struct host *other_side(const struct host *h) {
    const struct volume *v = the_volume();
    if (!v) return NULL;
    return host_of(uuid_same(v->home, h->uuid) ? v->secondary : v->home);
}

/* ---- the faults ---- */

void snapshot_take(const struct host *h, struct snapshot *ret) {
    *ret = (struct snapshot){.taken = true,
                             .has_metadata = h->has_metadata,
                             .has_heartbeat = h->has_heartbeat,
                             .has_plain = h->has_plain,
                             .disk = drbd_disk_after_crash(h),
                             .heartbeat = h->heartbeat};
    memcpy(&ret->metadata, &h->metadata, sizeof ret->metadata);
}

static void snapshot_boot(struct host *h, const struct snapshot *snapshot, uint64_t off_ms) {
    host_power_cut(h, off_ms);
    h->has_metadata = snapshot->has_metadata;
    h->has_heartbeat = snapshot->has_heartbeat;
    h->has_plain = snapshot->has_plain;
    h->disk = snapshot->disk;
    h->heartbeat = snapshot->heartbeat;
    memcpy(&h->metadata, &snapshot->metadata, sizeof h->metadata);
}

void host_restore(struct host *h, const struct snapshot *snapshot, uint64_t off_ms) {
    const struct volume *v = the_volume();
    const struct host *other = other_side(h);
    if (!snapshot->taken) return;
    /* The other disk has just failed, and neither the log nor the snapshot knows that it lacks writes. */
    bool other_counts = other && (v->secondary_current || uuid_same(v->home, other->uuid));
    if (other_counts && other->restore == RESTORE_NONE && !has_every_row(&other->disk) && !snapshot->metadata.ahead)
        model.beyond_limit = true;
    snapshot_boot(h, snapshot, off_ms);
    h->restore = RESTORE_HIDDEN;
    h->restored_heartbeat = snapshot->heartbeat;
    if (!snapshot->has_heartbeat)
        h->restored_heartbeat.for_leader = h->restored_heartbeat.for_peer =
            (struct replica_stamp){.epoch = snapshot->has_metadata ? snapshot->metadata.order.view.epoch : UINT64_MAX};
    model.rollbacks++;
}

void host_clone(const struct host *h) {
    struct host *clone = &model.clone;
    clone->index = HOSTS;
    memcpy(clone->uuid, h->uuid, sizeof clone->uuid);
    snapshot_take(h, &clone->snapshots[0]);
    snapshot_boot(clone, &clone->snapshots[0], 0);
    model.clones++;
}

/* ---- the limits ---- */

/* Only the first echo of each witness can be from before the restore. */
static bool echo_is_later(struct replica_stamp *restored, struct replica_stamp echo) {
    bool later = stamp_less(*restored, echo);
    if (!stamp_less(echo, *restored)) restored->epoch = UINT64_MAX;
    return later;
}

void restore_witness(struct host *h, const struct replica_order *order) {
    if (h->restore != RESTORE_HIDDEN) return;
    if (echo_is_later(&h->restored_heartbeat.for_leader, order->advice.leader_saw) ||
        echo_is_later(&h->restored_heartbeat.for_peer, order->advice.peer.of_peer))
        h->restore = RESTORE_WITNESSED;
}

bool volume_is_whole(void) {
    const struct volume *v = the_volume();
    const struct host *primary = v ? host_of(v->home) : NULL, *secondary = v ? host_of(v->secondary) : NULL;
    if (!primary || !secondary || !v->secondary_current || v->unconfirmed || model.acknowledged_ms != model.now_ms)
        return false;
    return primary->device.disk == DISK_UP_TO_DATE && secondary->device.disk == DISK_UP_TO_DATE &&
           has_every_row(&primary->disk) && has_every_row(&secondary->disk);
}

/* Without a witness, only the other side protects the writes. It must have stayed up, and the log must vouch for it. */
static bool is_covered_by_peer(const struct host *h) {
    const struct host *other = other_side(h);
    const struct volume *v = the_volume();
    if (!other || other->restore != RESTORE_NONE || other->device.disk < DISK_CONSISTENT) return false;
    return other->side.wanted.trust == TRUST_COMPLETE && (v->secondary_current || uuid_same(v->home, other->uuid));
}

/* A primary that asks for the step itself cannot excuse the loss by making its secondary stale. */
static bool is_uncovered(const struct host *h) {
    return h->uncovered || (!is_covered_by_peer(h) && !h->asked_alone);
}

void restores_tick(void) {
    bool whole = volume_is_whole();
    if (whole) model.beyond_limit = false;
    for (struct host *h = model.hosts; h < model.hosts + HOSTS; h++) {
        if (whole) h->restore = RESTORE_NONE;
        if (h->restore == RESTORE_NONE) {
            h->uncovered = false;
            continue;
        }
        /* Restored masters learn the roles from the sides, so they cannot correct a side that was restored too. */
        if (!the_volume() || the_volume()->unconfirmed) model.beyond_limit = true;
        h->uncovered = is_uncovered(h);
        h->asked_alone = h->runs && (h->asked_alone || h->report.ask == ASK_ALONE) && !h->uncovered;
    }
    if (model.clone.device.primary) model.broken = "clone_stays_out";
}

bool loss_is_excused(void) {
    for (const struct host *h = model.hosts; h < model.hosts + HOSTS; h++)
        if (h->restore == RESTORE_HIDDEN && is_uncovered(h)) model.beyond_limit = true;
    return model.beyond_limit || model.master_rollbacks.forked;
}

/* ---- the operator ---- */

static bool is_rolled_back(const struct host *h) {
    return h && h->has_side && h->report.evidence.trust == TRUST_ROLLED_BACK;
}

static bool is_usable(const struct host *h) {
    return h && h->disk.exists && (!h->disk.inconsistent || h->metadata.salvageable);
}

/* Whether the only side that is known to have had the latest writes was restored. */
static bool latest_was_restored(const struct volume *v, const struct host *primary, const struct host *secondary) {
    if (is_rolled_back(primary) || (primary->restore && !primary->disk.exists))
        return !secondary || !v->secondary_current || secondary->disk.inconsistent || secondary->disk.outdated ||
               secondary->metadata.trust == TRUST_UNKNOWN || is_rolled_back(secondary) || primary->metadata.ahead ||
               !primary->disk.exists;
    if (is_rolled_back(secondary))
        return secondary->metadata.ahead || primary->metadata.trust == TRUST_UNKNOWN || primary->disk.inconsistent;
    return secondary && (primary->restore || secondary->restore) && primary->disk.inconsistent &&
           secondary->disk.inconsistent;
}

bool operator_act(void) {
    const struct volume *v = the_volume();
    const struct host *primary = v ? host_of(v->home) : NULL, *secondary = v ? host_of(v->secondary) : NULL;
    if (!primary) return !model.rollbacks;
    /* The masters were lost before a side had heard of its volume, or that side was restored to such a time. */
    bool side_missing = v->unconfirmed && ((secondary && !secondary->has_side) || !primary->has_side);
    if (!side_missing && !latest_was_restored(v, primary, secondary)) return true;
    if (!is_usable(primary) && !is_usable(secondary)) return false;
    bool swaps = !is_usable(primary) || (is_usable(secondary) && has_every_row(&secondary->disk));
    masters_propose(COMMAND(volume_choose, .volume = v->number, .has_secondary = swaps, .secondary = swaps), false);
    model.beyond_limit |= model.rollbacks && !has_every_row(swaps ? &secondary->disk : &primary->disk);
    model.choices++;
    return true;
}
