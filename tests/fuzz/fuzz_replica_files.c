/* SPDX-License-Identifier: Apache-2.0
 * The text of /proc/drbd, and the note of a side. The input is read as each of them. */
#include "agent/common/sealed.h"
#include "agent/replicas/drbd_status.h"
#include "agent/replicas/note.h"
#include "base/check.h"

static void status_try(const uint8_t *data, size_t size) {
    char text[NOTE_SLOT_BYTES] = "";
    struct side_facts f;
    memcpy(text, data, size);
    (void)drbd_status_is_known(text);
    if (!drbd_status_read(text, REPLICA_PORT_FIRST, &f)) return;
    CHECK(f.percent <= 100 && (f.exists || f.disk == DISK_NONE));
    CHECK(f.link == LINK_CONNECTED || !(f.resyncs || f.verifies));
}

/* The input is sealed here, because no fuzzer finds a checksum. */
static void note_try(const uint8_t *data, size_t size) {
    uint8_t slot[NOTE_SLOT_BYTES] = {0};
    struct side_note note, again;
    store_u32(slot + SEALED_HEAD, (uint32_t)size);
    memcpy(slot + SEALED_HEAD + 4, data, size);
    sealed_close(slot, sizeof slot, NOTE_MAGIC);
    if (!note_decode(slot, sizeof slot, "boot", &note)) return;
    note_encode(&note, "boot", slot);
    CHECK(note_decode(slot, sizeof slot, "boot", &again) && again.intact == note.intact &&
          again.order.view.epoch == note.order.view.epoch && again.linked.peer_port == note.linked.peer_port);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0 || size > NOTE_SLOT_BYTES - SEALED_HEAD - 4) return 0;
    status_try(data, size);
    note_try(data, size);
    return 0;
}
