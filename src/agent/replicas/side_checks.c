/* SPDX-License-Identifier: Apache-2.0
 * The preconditions of the actions that can destroy data. They deliberately repeat the essentials of side_actions.c
 * from nothing but the stored metadata and DRBD's state, so that a mistake there stops the volume instead of
 * overwriting it. The agent checks them when it decides, and the worker again right before it acts. */
#include "agent/replicas/side.h"

bool side_is_primary(const struct replica_metadata *metadata, const uint8_t self[16]) {
    return uuid_same(metadata->order.view.primary, self);
}

bool side_is_unfilled(const struct replica_metadata *metadata) {
    return metadata->order.view.stage == STAGE_FILLING && !metadata->filled;
}

bool side_awaits_trashed_image(const struct replica_metadata *metadata, const uint8_t self[16]) {
    return side_is_primary(metadata, self) && metadata->order.trashed_image && !metadata->chosen;
}

bool side_may_be_blank(const struct replica_metadata *metadata, const uint8_t self[16]) {
    return !side_is_primary(metadata, self) || side_is_unfilled(metadata);
}

/* DRBD honors --discard-my-data only after a split brain. */
bool side_discards(const struct replica_order *order, const uint8_t self[16]) {
    return !uuid_same(order->view.primary, self) && !order->view.current;
}

bool side_forces(const struct replica_metadata *metadata, enum replica_disk disk) {
    if (side_is_unfilled(metadata)) return true;
    return metadata->sole_source && (disk == DISK_OUTDATED || (disk == DISK_INCONSISTENT && metadata->salvageable));
}

bool side_may_force_resize(const struct replica_metadata *metadata, const struct side_facts *f) {
    return f->primary && !f->suspended && f->link == LINK_STANDALONE && !metadata->order.view.current;
}

bool side_accepts_io(const struct side_facts *f) {
    return f->exists && !f->suspended && !f->handshaking && f->disk != DISK_UNKNOWN;
}

static const char *write_violation(const struct replica_metadata *m, const uint8_t self[16], const struct side_facts *f,
                                   bool alone) {
    if (!side_is_primary(m, self)) return "the masters have not promoted this replica to primary";
    if (m->order.waits) return "the volume is waiting for its secondary replica";
    if (alone && m->order.view.current) return "an up-to-date secondary would miss writes";
    bool reads_from_peer =
        !alone && m->order.view.current && m->proven_session == m->linked_session && f->peer_disk == DISK_UP_TO_DATE;
    if (m->trust != TRUST_COMPLETE && !side_forces(m, f->disk) && !reads_from_peer)
        return "this disk may be missing writes";
    return NULL;
}

static const char *discard_violation(const struct replica_metadata *m, const uint8_t self[16],
                                     const struct side_facts *f) {
    if (f->primary || side_is_primary(m, self)) return "the primary would discard its data";
    return m->order.view.current ? "an up-to-date secondary would discard its data" : NULL;
}

static const char *invalidate_violation(const struct replica_metadata *m, const uint8_t self[16],
                                        const struct side_facts *f) {
    if (m->trust != TRUST_REBOOTED && m->trust != TRUST_ROLLED_BACK) return "a trusted disk would be invalidated";
    if (f->primary || f->link != LINK_STANDALONE) return "a disk that is in use would be invalidated";
    if (!side_is_primary(m, self)) return discard_violation(m, self, f);
    return m->order.view.current ? NULL : "the primary would be overwritten by a stale secondary";
}

const char *side_violation(enum side_action action, const struct replica_metadata *m, const uint8_t self[16],
                           const struct side_facts *f) {
    switch (action) {
    case ACT_PROMOTE:
        return write_violation(m, self, f, false);
    case ACT_PROMOTE_ALONE:
    case ACT_RESUME:
        return write_violation(m, self, f, true);
    case ACT_CONNECT:
        if (m->discarded) return "discarded writes would be overwritten before they are saved";
        if (m->trust == TRUST_ROLLED_BACK && f->disk > DISK_INCONSISTENT)
            return "a restored disk could become the sync source";
        return side_discards(&m->linked, self) ? discard_violation(m, self, f) : NULL;
    case ACT_INVALIDATE:
        if (m->discarded) return "discarded writes would be invalidated before they are saved";
        return invalidate_violation(m, self, f);
    case ACT_WIPE:
        return discard_violation(m, self, f);
    case ACT_REMOVE:
        return f->primary ? "a primary would be deleted" : NULL;
    case ACT_FILL:
        return side_is_unfilled(m) ? NULL : "a device that holds data would be formatted";
    default:
        return NULL;
    }
}

const char *side_action_name(enum side_action action) {
    static const char *const names[ACT_COUNT] = {[ACT_NOTHING] = "nothing",
                                                 [ACT_SAVE] = "note",
                                                 [ACT_ATTACH] = "attach",
                                                 [ACT_CONNECT] = "connect",
                                                 [ACT_DISCONNECT] = "disconnect",
                                                 [ACT_PROMOTE] = "promote",
                                                 [ACT_PROMOTE_ALONE] = "promote-alone",
                                                 [ACT_RESUME] = "resume",
                                                 [ACT_OPEN] = "open",
                                                 [ACT_DEMOTE] = "demote",
                                                 [ACT_RESIZE] = "resize",
                                                 [ACT_VERIFY] = "verify",
                                                 [ACT_INVALIDATE] = "invalidate",
                                                 [ACT_DOWN] = "down",
                                                 [ACT_WIPE] = "wipe",
                                                 [ACT_REMOVE] = "remove",
                                                 [ACT_HEARTBEAT] = "heartbeat",
                                                 [ACT_LIMIT_RESYNC] = "limit-resync",
                                                 [ACT_FILL] = "fill",
                                                 [ACT_EMPTY] = "empty",
                                                 [ACT_CHECK] = "check",
                                                 [ACT_REPAIR] = "repair",
                                                 [ACT_GROW] = "grow",
                                                 [ACT_MEASURE] = "measure",
                                                 [ACT_DISABLE_FLUSHES] = "disable-flushes"};
    return names[action];
}
