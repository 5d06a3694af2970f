/* SPDX-License-Identifier: Apache-2.0
 * The text of /proc/drbd, a device's statistics, and the note of a side. The input is read as each of them. */
#include "agent/common/sealed.h"
#include "agent/replicas/drbd_status.h"
#include "agent/replicas/metadata.h"
#include "base/check.h"

static void status_try(const uint8_t *data, size_t size) {
    char text[METADATA_SLOT_BYTES] = "";
    struct side_facts f;
    memcpy(text, data, size);
    (void)drbd_status_is_known(text);
    (void)drbd_status_core_version(text);
    (void)drbd_write_totals(text, &(struct write_totals){0});
    (void)drbd_completed_requests(text, &(uint64_t){0});
    if (!drbd_status_read(text, REPLICA_PORT_FIRST, &f)) return;
    CHECK(f.percent <= 100 && (f.exists || f.disk == DISK_DISKLESS));
    CHECK(f.link == LINK_CONNECTED || !(f.resyncing || f.verifying));
}

/* The input is sealed here, because no fuzzer finds a checksum. */
static void metadata_try(const uint8_t *data, size_t size) {
    uint8_t slot[METADATA_SLOT_BYTES] = {0};
    struct replica_metadata metadata, again;
    store_u32(slot + SEALED_HEAD, (uint32_t)size);
    memcpy(slot + SEALED_HEAD + 4, data, size);
    sealed_close(slot, sizeof slot, METADATA_MAGIC);
    if (!metadata_decode(slot, sizeof slot, "boot", &metadata, &(bool){0})) return;
    metadata_encode(&metadata, "boot", slot);
    CHECK(metadata_decode(slot, sizeof slot, "boot", &again, &(bool){0}) && again.trust == metadata.trust &&
          again.order.view.epoch == metadata.order.view.epoch && again.linked.peer_port == metadata.linked.peer_port);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0 || size > METADATA_SLOT_BYTES - SEALED_HEAD - 4) return 0;
    status_try(data, size);
    metadata_try(data, size);
    (void)heartbeat_decode(data, size, &(struct heartbeat_record){0});
    return 0;
}
