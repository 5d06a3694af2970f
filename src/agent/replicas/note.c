/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/note.h"

#include "agent/common/sealed.h"
#include "base/check.h"

#define AT_MESSAGE  (SEALED_HEAD + 4)
#define MESSAGE_MAX (NOTE_SLOT_BYTES - AT_MESSAGE)

enum { IS_INTACT = 1, IS_APART = 2, IS_FILLED = 4, IS_EMPTIED = 8 };

void note_encode(const struct side_note *note, const char *boot_id, uint8_t ret[NOTE_SLOT_BYTES]) {
    Conclave__Link__ReplicaNote m = CONCLAVE__LINK__REPLICA_NOTE__INIT;
    struct replica_order_message order, linked;
    m.order = replica_order_write(&note->order, &order);
    if (*note->linked.view.name) m.linked = replica_order_write(&note->linked, &linked);
    m.boot_id = (char *)(uintptr_t)boot_id;
    m.number = note->number;
    m.key = (ProtobufCBinaryData){sizeof note->key, (uint8_t *)(uintptr_t)note->key};
    m.flags = note->intact * IS_INTACT | note->apart * IS_APART | note->filled * IS_FILLED | note->emptied * IS_EMPTIED;
    m.chosen = note->chosen;
    m.file_system_bytes = note->file_system_bytes;
    CHECK(conclave__link__replica_note__get_packed_size(&m) <= MESSAGE_MAX);
    memset(ret, 0, NOTE_SLOT_BYTES);
    store_u32(ret + SEALED_HEAD, (uint32_t)conclave__link__replica_note__pack(&m, ret + AT_MESSAGE));
    sealed_close(ret, NOTE_SLOT_BYTES, NOTE_MAGIC);
}

static bool message_read(const Conclave__Link__ReplicaNote *m, const char *boot_id, struct side_note *ret) {
    memset(ret, 0, sizeof *ret);
    if (m->key.len != sizeof ret->key || m->number > UINT16_MAX) return false;
    memcpy(ret->key, m->key.data, sizeof ret->key);
    ret->number = m->number;
    ret->intact = m->flags & IS_INTACT && *boot_id && strcmp(m->boot_id, boot_id) == 0;
    ret->apart = m->flags & IS_APART;
    ret->filled = m->flags & IS_FILLED;
    ret->emptied = m->flags & IS_EMPTIED;
    ret->chosen = m->chosen;
    ret->file_system_bytes = m->file_system_bytes;
    return replica_order_read(m->order, &ret->order) && (!m->linked || replica_order_read(m->linked, &ret->linked));
}

static bool slot_read(const uint8_t *slot, const char *boot_id, struct side_note *ret) {
    size_t len = load_u32(slot + SEALED_HEAD);
    if (sealed_check(slot, NOTE_SLOT_BYTES, NOTE_MAGIC, NULL) != 0 || len > MESSAGE_MAX) return false;
    Conclave__Link__ReplicaNote *m = conclave__link__replica_note__unpack(NULL, len, slot + AT_MESSAGE);
    bool whole = m && message_read(m, boot_id, ret);
    if (m) conclave__link__replica_note__free_unpacked(m, NULL);
    return whole;
}

bool note_decode(const uint8_t *file, size_t len, const char *boot_id, struct side_note *ret) {
    for (size_t at = 0; at + NOTE_SLOT_BYTES <= len; at += NOTE_SLOT_BYTES)
        if (slot_read(file + at, boot_id, ret)) return true;
    return false;
}
