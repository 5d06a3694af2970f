/* SPDX-License-Identifier: Apache-2.0
 * What the state of a side means. Nothing here changes it. */
#include "agent/replicas/side_private.h"

#define LINK_WAIT_MS          3000 /* for a current peer, before a new primary goes on without it */
#define CHECKSUM_REFUSALS_MAX 2

/* Metadata are copied byte for byte. Padding that differed would only cost one more write. */
bool side_is_saved(const struct side *s) {
    const uint8_t *stored = (const uint8_t *)&s->stored, *wanted = (const uint8_t *)&s->wanted;
    return memcmp(stored, wanted, sizeof s->stored) == 0;
}

/* ---- the connection ---- */

/* Whether an established connection may stay: it has the ordered peer, route and session. */
bool side_link_fits(const struct side *s) {
    const struct replica_order *linked = &s->wanted.linked, *order = &s->wanted.order;
    return replica_sides_same(&linked->view, &order->view) && linked->address == order->address &&
           s->wanted.linked_session == ordered_session(s);
}

bool side_link_is_as_ordered(const struct side *s) {
    const struct replica_order *linked = &s->wanted.linked, *order = &s->wanted.order;
    return side_link_fits(s) && linked->peer_address == order->peer_address && linked->peer_port == order->peer_port &&
           side_discards(linked, s->self) == side_discards(order, s->self);
}

/* DRBD refuses a peer with a different csums-alg, and a secondary wipes itself after five refusals. A side falls back
 * to the options of 0.3.0 well before that, in case its peer was downgraded unnoticed. */
bool side_wants_checksums(const struct side *s) {
    return s->wanted.peer_rotates_key && s->refusals < CHECKSUM_REFUSALS_MAX;
}

bool side_is_connected(const struct side *s) {
    return s->facts.link == LINK_CONNECTED && side_link_fits(s);
}

/* In DRBD's opinion, which counts only in a proven session. */
bool side_is_in_sync(const struct side *s) {
    return side_is_connected(s) && s->facts.peer_disk == DISK_UP_TO_DATE && !s->facts.resyncing;
}

/* ---- the disk ---- */

/* Whether the disk has every write that was acknowledged while the sides were connected. A disk that has failed cannot
 * mark itself, so what DRBD reads from it later does not prove that. */
bool side_is_complete(const struct side *s) {
    if (s->facts.disk <= DISK_DISKLESS) return false;
    return side_forces(&s->wanted, s->facts.disk) ||
           (s->facts.disk >= DISK_CONSISTENT && s->wanted.trust == TRUST_COMPLETE);
}

/* Whether the disk holds a consistent image, however old. */
bool side_is_usable(const struct side *s) {
    return s->facts.disk >= DISK_OUTDATED || (s->facts.disk == DISK_INCONSISTENT && s->wanted.salvageable);
}

bool side_has_current_data(const struct side *s) {
    if (!side_is_complete(s) || s->wanted.order.removes || s->wanted.order.waits) return false;
    if (is_primary(s)) return s->facts.primary && !s->facts.suspended;
    return view_of(s)->current && side_is_in_sync(s);
}

bool side_is_chosen(const struct side *s) {
    return is_primary(s) && s->wanted.order.chosen > s->wanted.chosen && side_is_usable(s);
}

/* Whether a resync will replace everything that is wrong on this disk. DRBD never makes such a disk the source. */
static bool is_sync_target(const struct side *s) {
    return s->facts.disk == DISK_INCONSISTENT && is_proven(s);
}

/* Rule 5: a disk that must not be the sync source is invalidated before it connects. */
bool side_must_invalidate(const struct side *s) {
    if (!s->advice.may_invalidate || s->facts.disk <= DISK_DISKLESS || side_is_complete(s)) return false;
    if (s->wanted.trust == TRUST_ROLLED_BACK) return !is_sync_target(s);
    return s->wanted.trust == TRUST_REBOOTED && is_primary(s) && !is_proven(s);
}

/* ---- the primary ---- */

/* Rule 1: the log says that the secondary is stale, and no report of ours can change that at this epoch. */
bool side_may_write_alone(const struct side *s) {
    return !view_of(s)->current && view_of(s)->epoch > s->spent_epoch && !s->wanted.order.waits && side_is_complete(s);
}

/* Whether a primary that DRBD has not promoted yet gives up waiting for its peer. */
bool side_begins_alone(const struct side *s) {
    if (!side_is_complete(s)) return false;
    if (!view_of(s)->current || s->wanted.sole_source) return true;
    if (s->now_ms >= s->disconnected_ms + LINK_WAIT_MS) return true;
    /* The wait would only prolong the outage if the masters do not hear the peer either. */
    return !side_is_connected(s) && (!is_proven(s) || (s->ordered && !s->advice.peer_heard));
}

/* A primary that is being resynced from a current secondary can serve, because DRBD reads stale blocks from there. */
bool side_serves_from_peer(const struct side *s) {
    return view_of(s)->current && is_sync_target(s) && side_is_connected(s) && s->facts.peer_disk == DISK_UP_TO_DATE;
}

/* The secondary was replaced just when this disk failed or lost power. The last one may have writes that it lacks. */
bool side_needs_last_peer(const struct side *s) {
    const struct replica_metadata *m = &s->wanted;
    if (!is_primary(s) || m->trust == TRUST_COMPLETE || m->trust == TRUST_ROLLED_BACK || m->sole_source) return false;
    return !m->order.view.current && uuid_is_set(m->linked.view.secondary) &&
           !replica_sides_same(&m->linked.view, &m->order.view);
}

/* If both disks stall, the cause is probably shared, and giving one up would only lose the redundancy. */
bool side_drops_peer(const struct side *s) {
    return is_primary(s) && side_is_complete(s) && s->advice.peer.probe == PROBE_HUNG &&
           heartbeat_probe(&s->heartbeat) < PROBE_OVERDUE;
}

/* Whether the device is to be enlarged without the secondary. The side stays standalone for that, because a handshake
 * during a forced resize would agree on the old size. A resize that fails must not keep the secondary away. */
bool side_grows_alone(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (!is_primary(s) || !f->primary || f->suspended || !side_may_write_alone(s)) return false;
    if (f->link == LINK_CONNECTED && f->peer_disk != DISK_DISKLESS) return false;
    if (s->failures && s->failed == ACT_RESIZE) return false;
    return f->device_bytes < view_of(s)->size && f->backing_bytes >= view_of(s)->size;
}

/* ---- whether to connect ---- */

/* DRBD rejects a peer whose disk is smaller than the device, so a secondary that missed a resize is enlarged first. */
static bool secondary_is_too_small(const struct side *s) {
    const struct replica_evidence *peer = &s->advice.peer;
    uint64_t needed = is_primary(s) ? s->facts.device_bytes : peer->device_bytes;
    uint64_t backing = is_primary(s) ? peer->backing_bytes : s->facts.backing_bytes;
    return !view_of(s)->current && backing && backing < needed;
}

/* Rule 5: after a boot, DRBD may choose the direction of the resync only if the peer has no better claim. */
static bool rebooted_may_link(const struct side *s) {
    bool current = view_of(s)->current;
    if (is_proven(s)) return true;
    switch (s->advice.peer_state) {
    case PEER_INCOMPLETE:
        return true;
    case PEER_COMPLETE:
        return !current;
    case PEER_UNTOLD: /* An older leader reacts to the wait by failing over to a complete secondary, if it can. */
        if (!s->advice.peer_heard) return false;
        return !current || (s->wanted.order.waits && s->now_ms >= s->disconnected_ms + (uint64_t)2 * DOUBT_MS);
    case PEER_SILENT:
    case PEER_ROLLED_BACK:
        break;
    }
    return false;
}

static bool complete_primary_may_link(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (side_drops_peer(s)) return false;
    if (!f->primary) return !side_begins_alone(s);
    if (is_proven(s) && view_of(s)->current) return true;
    if (!s->advice.peer_heard) return false;
    /* A stale secondary may hold the last good data until this side has mounted its file system. */
    if (!view_of(s)->current && view_of(s)->stage == STAGE_READY && !f->open) return false;
    /* Resuming starts a new data generation, without which DRBD would not resync the marked blocks. */
    if (is_proven(s)) return !f->suspended || !f->out_of_sync;
    /* Rule 4: the log must call an unproven secondary stale before that connects, and so comes to look complete. */
    return side_may_write_alone(s) && !f->suspended && s->advice.peer_state != PEER_SILENT;
}

bool side_wants_link(const struct side *s) {
    const struct replica_order *order = &s->wanted.order;
    if (!uuid_is_set(order->view.secondary) || !order->address || !order->peer_port) return false;
    if (is_leaving(s) || s->wanted.discarded || side_needs_last_peer(s) || side_must_invalidate(s)) return false;
    if (side_grows_alone(s) || secondary_is_too_small(s)) return false;
    if (side_is_complete(s)) return !is_primary(s) || complete_primary_may_link(s);
    if (s->wanted.trust == TRUST_ROLLED_BACK) return is_sync_target(s) && (!is_primary(s) || order->view.current);
    return s->wanted.trust != TRUST_REBOOTED || rebooted_may_link(s);
}

bool side_admits_users(const struct side *s) {
    return !s->violation && s->file_system.state != FILE_SYSTEM_ERRORS && !repair_is_pending(s);
}
