/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/metadata.h"

#include "base/array.h"
#include "base/check.h"

#define AT_MESSAGE  (SEALED_HEAD + 4)
#define MESSAGE_MAX (METADATA_SLOT_BYTES - AT_MESSAGE)

enum {
    FLAG_COMPLETE = 1,
    FLAG_SOLE_SOURCE = 2,
    FLAG_FILLED = 4,
    FLAG_EMPTIED = 8,
    FLAG_REBOOTED = 16,
    FLAG_ROLLED_BACK = 32,
    FLAG_AHEAD = 64,
    FLAG_SALVAGEABLE = 128,
    FLAG_STOPPED_CLEANLY = 256,
    FLAG_PEER_ROTATES_KEY = 512,
    FLAG_CHECKSUMS = 1024,
    FLAG_DISCARDED = 2048
};

static uint32_t flags_of(const struct replica_metadata *m) {
    uint32_t flags = 0;
    if (m->trust == TRUST_COMPLETE) flags |= FLAG_COMPLETE;
    if (m->trust == TRUST_REBOOTED) flags |= FLAG_REBOOTED;
    if (m->trust == TRUST_ROLLED_BACK) flags |= FLAG_ROLLED_BACK;
    if (m->sole_source) flags |= FLAG_SOLE_SOURCE;
    if (m->filled) flags |= FLAG_FILLED;
    if (m->emptied) flags |= FLAG_EMPTIED;
    if (m->ahead) flags |= FLAG_AHEAD;
    if (m->salvageable) flags |= FLAG_SALVAGEABLE;
    if (m->stopped_cleanly) flags |= FLAG_STOPPED_CLEANLY;
    if (m->peer_rotates_key) flags |= FLAG_PEER_ROTATES_KEY;
    if (m->checksums) flags |= FLAG_CHECKSUMS;
    if (m->discarded) flags |= FLAG_DISCARDED;
    return flags;
}

static void flags_read(uint32_t flags, struct replica_metadata *ret) {
    if (flags & FLAG_COMPLETE) ret->trust = TRUST_COMPLETE;
    if (flags & FLAG_REBOOTED) ret->trust = TRUST_REBOOTED;
    if (flags & FLAG_ROLLED_BACK) ret->trust = TRUST_ROLLED_BACK;
    ret->sole_source = flags & FLAG_SOLE_SOURCE;
    ret->filled = flags & FLAG_FILLED;
    ret->emptied = flags & FLAG_EMPTIED;
    ret->ahead = flags & FLAG_AHEAD;
    ret->salvageable = flags & FLAG_SALVAGEABLE;
    ret->stopped_cleanly = flags & FLAG_STOPPED_CLEANLY;
    ret->peer_rotates_key = flags & FLAG_PEER_ROTATES_KEY;
    ret->checksums = flags & FLAG_CHECKSUMS;
    ret->discarded = flags & FLAG_DISCARDED;
}

void metadata_encode(const struct replica_metadata *metadata, const char *boot_id, uint8_t ret[METADATA_SLOT_BYTES]) {
    Conclave__Link__ReplicaNote m = CONCLAVE__LINK__REPLICA_NOTE__INIT;
    struct replica_order_message order, linked;
    m.order = replica_order_write(&metadata->order, &order);
    if (*metadata->linked.view.name) m.linked = replica_order_write(&metadata->linked, &linked);
    m.boot_id = (char *)(uintptr_t)boot_id;
    m.number = metadata->number;
    m.key = (ProtobufCBinaryData){sizeof metadata->key, (uint8_t *)(uintptr_t)metadata->key};
    m.flags = flags_of(metadata);
    m.has_linked_session = m.has_proven_session = m.has_clean_key = true;
    m.linked_session = metadata->linked_session;
    m.proven_session = metadata->proven_session;
    m.clean_key = metadata->clean_key;
    m.chosen = metadata->chosen;
    m.file_system_bytes = metadata->file_system_bytes;
    CHECK(conclave__link__replica_note__get_packed_size(&m) <= MESSAGE_MAX);
    memset(ret, 0, METADATA_SLOT_BYTES);
    store_u32(ret + SEALED_HEAD, (uint32_t)conclave__link__replica_note__pack(&m, ret + AT_MESSAGE));
    sealed_close(ret, METADATA_SLOT_BYTES, METADATA_MAGIC);
}

static bool message_read(const Conclave__Link__ReplicaNote *m, struct replica_metadata *ret) {
    memset(ret, 0, sizeof *ret);
    if (m->key.len != sizeof ret->key || m->number > UINT16_MAX) return false;
    memcpy(ret->key, m->key.data, sizeof ret->key);
    ret->number = m->number;
    flags_read(m->flags, ret);
    ret->linked_session = m->linked_session;
    ret->proven_session = m->proven_session;
    ret->clean_key = m->clean_key;
    ret->chosen = m->chosen;
    ret->file_system_bytes = m->file_system_bytes;
    if (!replica_order_read(m->order, &ret->order) || (m->linked && !replica_order_read(m->linked, &ret->linked)))
        return false;
    /* 0.3.0 has no sessions. Its connection is taken as proven, so that an upgrade makes no secondary stale. */
    if (!m->has_linked_session && m->linked)
        ret->linked_session = ret->proven_session = session_of(load_u64(ret->key), load_u64(ret->linked.peer_key));
    return true;
}

static bool slot_read(const uint8_t *slot, const char *boot_id, struct replica_metadata *ret, bool *ret_rebooted) {
    size_t len = load_u32(slot + SEALED_HEAD);
    if (sealed_check(slot, METADATA_SLOT_BYTES, METADATA_MAGIC, NULL) != 0 || len > MESSAGE_MAX) return false;
    Conclave__Link__ReplicaNote *m = conclave__link__replica_note__unpack(NULL, len, slot + AT_MESSAGE);
    bool whole = m && message_read(m, ret);
    if (whole) *ret_rebooted = !*boot_id || strcmp(m->boot_id, boot_id) != 0;
    if (m) conclave__link__replica_note__free_unpacked(m, NULL);
    return whole;
}

bool metadata_decode(const uint8_t *file, size_t len, const char *boot_id, struct replica_metadata *ret,
                     bool *ret_rebooted) {
    for (size_t at = 0; at + METADATA_SLOT_BYTES <= len; at += METADATA_SLOT_BYTES)
        if (slot_read(file + at, boot_id, ret, ret_rebooted)) return true;
    return false;
}

void heartbeat_encode(const struct heartbeat_record *record, uint8_t ret[HEARTBEAT_FILE_BYTES]) {
    const struct replica_stamp stamps[] = {record->for_leader, record->for_peer, record->of_peer};
    uint8_t *at = ret + SEALED_HEAD;
    for (size_t i = 0; i < ARRAY_SIZE(stamps); i++, at += 16) {
        store_u64(at, stamps[i].epoch);
        store_u64(at + 8, stamps[i].tick);
    }
    memcpy(at, record->peer, sizeof record->peer);
    sealed_close(ret, HEARTBEAT_FILE_BYTES, HEARTBEAT_MAGIC);
}

bool heartbeat_decode(const uint8_t *file, size_t len, struct heartbeat_record *ret) {
    struct replica_stamp *const stamps[] = {&ret->for_leader, &ret->for_peer, &ret->of_peer};
    if (len != HEARTBEAT_FILE_BYTES || sealed_check(file, len, HEARTBEAT_MAGIC, NULL) != 0) return false;
    const uint8_t *at = file + SEALED_HEAD;
    for (size_t i = 0; i < ARRAY_SIZE(stamps); i++, at += 16)
        *stamps[i] = (struct replica_stamp){load_u64(at), load_u64(at + 8)};
    memcpy(ret->peer, at, sizeof ret->peer);
    return true;
}
