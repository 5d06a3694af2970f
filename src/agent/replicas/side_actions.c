/* SPDX-License-Identifier: Apache-2.0
 * Chooses the next action in each lane of a side. */
#include "agent/replicas/side_private.h"

#define REFUSALS_MAX 5 /* of DRBD's handshake; then a stale secondary starts from scratch */

static bool is_due(const struct side *s, enum side_action action) {
    return s->now_ms >= s->retry_ms[action];
}

/* Returns the action if it is due and safe. A failed precondition stops the side. */
static enum side_action action_admit(struct side *s, enum side_action action) {
    if (!is_due(s, action)) return ACT_NOTHING;
    const char *violation = side_violation(action, &s->stored, s->self, &s->facts);
    if (!violation) return action;
    s->violation = violation;
    return ACT_NOTHING;
}

/* ---- the device lane ---- */

static bool must_demote(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (!f->primary) return f->open;
    if (is_leaving(s) || s->violation) return true;
    if (!s->ordered) return false;
    if (s->wanted.order.removes || !is_primary(s)) return true;
    if (f->open && !f->in_use && (view_of(s)->stage != STAGE_READY || !side_admits_users(s))) return true;
    bool has_data = f->disk != DISK_DISKLESS && f->disk != DISK_INCONSISTENT && s->wanted.trust != TRUST_ROLLED_BACK;
    bool peer_has_data = side_is_connected(s) && is_proven(s) && f->peer_disk == DISK_UP_TO_DATE;
    return !has_data && !peer_has_data;
}

/* DRBD applies the secondary's discard-my-data only when it connects. If the primary was diskless at that moment, and
 * the disks have diverged, it refuses every attach until the sides have disconnected. */
static bool link_blocks_attach(const struct side *s) {
    bool attach_failed = s->facts.disk == DISK_DISKLESS && s->failures && s->failed == ACT_ATTACH;
    return attach_failed && is_primary(s) && !s->facts.primary && !view_of(s)->current;
}

static bool must_disconnect(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (f->link == LINK_STANDALONE || !s->ordered) return false;
    if (s->wanted.discarded) return true;
    if (s->violation || !side_link_fits(s) || side_is_chosen(s) || (is_leaving(s) && is_primary(s))) return true;
    if (f->link == LINK_CONNECTING)
        return !side_wants_link(s) || !side_link_is_as_ordered(s) || s->wanted.checksums != side_wants_checksums(s);
    if (side_drops_peer(s) || side_grows_alone(s) || proof_needs_resync(s) || link_blocks_attach(s)) return true;
    return is_primary(s) && f->peer_primary && side_begins_alone(s);
}

static bool must_resize(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (side_grows_alone(s)) return true;
    bool peer_agrees = side_is_in_sync(s) || !uuid_is_set(view_of(s)->secondary);
    return f->backing_bytes < view_of(s)->size || (f->primary && peer_agrees && f->device_bytes < view_of(s)->size);
}

/* DRBD refuses a secondary whose generation is unrelated to the primary's, or newer. It also refuses a wrong secret and
 * different options, so those are ruled out first. */
static bool must_wipe(const struct side *s) {
    const struct replica_evidence *peer = &s->advice.peer;
    if (s->refusals < REFUSALS_MAX || !s->advice.peer_serves || !side_discards(&s->wanted.order, s->self)) return false;
    return !s->wanted.checksums && (!peer->given || peer->linked_session == s->wanted.linked_session);
}

/* Where the operator could not request a repair, a damaged file system is mounted as it is, with an alarm. */
static bool may_open(const struct side *s) {
    if (view_of(s)->stage != STAGE_READY || s->facts.files_busy || repair_is_pending(s)) return false;
    return s->file_system.state == FILE_SYSTEM_CLEAN ||
           (s->file_system.state == FILE_SYSTEM_DAMAGED && !s->advice.can_repair);
}

static enum side_action promotion_needed(const struct side *s) {
    if (s->facts.link == LINK_STANDALONE) return side_may_write_alone(s) ? ACT_PROMOTE_ALONE : ACT_NOTHING;
    if (!side_is_connected(s) || s->facts.peer_primary) return ACT_NOTHING;
    return side_is_complete(s) || side_serves_from_peer(s) ? ACT_PROMOTE : ACT_NOTHING;
}

static enum side_action primary_action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (s->wanted.order.waits) return ACT_NOTHING;
    if (!f->primary) return promotion_needed(s);
    if (f->suspended && f->link != LINK_CONNECTED && side_may_write_alone(s)) return ACT_RESUME;
    if (!f->open && may_open(s)) return ACT_OPEN;
    return proof_needs_verify(s) ? ACT_VERIFY : ACT_NOTHING;
}

/* Whatever gives something up comes before saving the metadata, because a failed or hung disk saves nothing. */
static enum side_action device_action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (must_demote(s)) return ACT_DEMOTE;
    if (s->wanted.order.removes && !s->violation) return ACT_REMOVE;
    if (must_disconnect(s)) return ACT_DISCONNECT;
    if (heartbeat_probe(&s->heartbeat) == PROBE_HUNG) return ACT_NOTHING;
    if (!side_is_saved(s)) return ACT_SAVE;
    if (is_leaving(s)) return f->exists ? ACT_DOWN : ACT_NOTHING;
    if (!s->ordered || s->violation || s->wanted.stopped_cleanly || f->disk == DISK_UNKNOWN) return ACT_NOTHING;
    if (f->disk == DISK_DISKLESS) return ACT_ATTACH;
    enum side_action own = is_primary(s) ? primary_action_needed(s) : ACT_NOTHING;
    if (own && is_due(s, own)) return own;
    if (must_resize(s) && is_due(s, ACT_RESIZE)) return ACT_RESIZE;
    if (f->link != LINK_STANDALONE) return ACT_NOTHING;
    /* Until the chosen side serves, the operator may still have to choose this one. */
    if (s->wanted.discarded) return s->advice.peer_serves ? ACT_WIPE : ACT_NOTHING;
    if (side_must_invalidate(s)) return ACT_INVALIDATE;
    /* A handshake waits for all pending requests, and blocks new ones meanwhile. */
    if (!side_wants_link(s) || stuck_io_detected(&s->stuck_io)) return ACT_NOTHING;
    return must_wipe(s) ? ACT_WIPE : ACT_CONNECT;
}

enum side_action side_next(struct side *s) {
    enum side_action action = action_admit(s, device_action_needed(s));
    if (action == ACT_SAVE) memcpy(&s->saving, &s->wanted, sizeof s->saving);
    if (action == ACT_DISCONNECT || action == ACT_DEMOTE) s->connecting = false;
    if (action == ACT_VERIFY) {
        s->verify.phase = VERIFY_RUNNING;
        s->verify.id = s->wanted.order.verify;
        s->verify.bytes_read = 0;
    }
    return action;
}

/* ---- the files lane ---- */

static enum side_action conversion_action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (f->open || f->in_use || s->conversion_failed || !side_is_saved(s)) return ACT_NOTHING;
    if (view_of(s)->stage == STAGE_EMPTYING) return s->wanted.emptied ? ACT_NOTHING : ACT_EMPTY;
    return !s->wanted.filled && f->plain_kept && f->device_bytes >= view_of(s)->size ? ACT_FILL : ACT_NOTHING;
}

/* This needs no order, so it also works without masters. Only a flush to the local disk can get lost. */
static bool must_disable_flushes(const struct side *s) {
    const struct side_facts *f = &s->facts;
    return f->needless_flushes && side_accepts_io(f) && f->disk != DISK_DISKLESS && !must_demote(s);
}

static enum side_action files_action_needed(const struct side *s) {
    const struct side_facts *f = &s->facts;
    if (must_disable_flushes(s) && is_due(s, ACT_DISABLE_FLUSHES)) return ACT_DISABLE_FLUSHES;
    if (!s->ordered || !is_primary(s) || !f->primary || f->suspended || must_demote(s)) return ACT_NOTHING;
    if (view_of(s)->stage != STAGE_READY) return conversion_action_needed(s);
    if (!f->open && repair_is_pending(s)) return ACT_REPAIR;
    if (!f->open) return s->file_system.state == FILE_SYSTEM_CLEAN ? ACT_NOTHING : ACT_CHECK;
    if (s->file_system.state != FILE_SYSTEM_CLEAN) return ACT_NOTHING;
    if (s->wanted.file_system_bytes < f->device_bytes && is_due(s, ACT_GROW)) return ACT_GROW;
    return f->in_use || !s->bytes ? ACT_MEASURE : ACT_NOTHING;
}

enum side_action side_next_on_files(struct side *s) {
    enum side_action action = action_admit(s, files_action_needed(s));
    if (action) s->growing_to = s->facts.device_bytes;
    if (action == ACT_REPAIR) s->file_system.repairing = s->wanted.order.repair;
    return action;
}

/* ---- the heartbeat lane ---- */

enum side_action side_next_heartbeat(struct side *s, bool busy, uint64_t now_ms) {
    heartbeat_observe(&s->heartbeat, busy, now_ms);
    if (busy || now_ms < s->retry_ms[ACT_HEARTBEAT]) return ACT_NOTHING;
    if (!s->stored.order.view.epoch || s->wanted.order.removes || s->wanted.stopped_cleanly) return ACT_NOTHING;
    /* The old counters are the only trace of a rollback until the metadata record it. */
    bool frozen = s->wanted.trust == TRUST_ROLLED_BACK && !uuid_same(s->stored.key, s->wanted.key);
    heartbeat_begin(&s->heartbeat, view_of(s)->epoch, frozen);
    return ACT_HEARTBEAT;
}
