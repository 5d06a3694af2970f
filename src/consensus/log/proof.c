/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/proof.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "consensus/log/progress.h"

#define PROOF_MAGIC UINT64_C(0x31504c4c434e4f43) /* "CONCLLP1" */
#define SLOTS       2u
#define CRC_AT      72u

static uint64_t slot_offset(unsigned slot) {
    return (uint64_t)(1 + slot) * DISK_BLOCK;
}

static void slot_encode(const struct identity *identity, const struct log_proof *proof, uint8_t ret[DISK_BLOCK]) {
    memset(ret, 0, DISK_BLOCK);
    store_u64(ret, PROOF_MAGIC);
    memcpy(ret + 8, identity->cluster_id, 16);
    store_u64(ret + 24, identity->node_id);
    store_u64(ret + 32, identity->directory);
    store_u64(ret + 40, proof->group);
    store_u64(ret + 48, proof->end.index);
    store_u64(ret + 56, proof->end.term);
    store_u64(ret + 64, proof->vote_version);
    store_u32(ret + CRC_AT, crc32c(0, ret, CRC_AT));
}

/* A slot is valid if this directory would have written the same bytes for its values. */
static bool slot_decode(const struct identity *identity, const uint8_t block[DISK_BLOCK], struct log_proof *ret) {
    uint8_t expected[DISK_BLOCK];
    *ret = (struct log_proof){.group = load_u64(block + 40),
                              .end = {load_u64(block + 48), load_u64(block + 56)},
                              .vote_version = load_u64(block + 64)};
    slot_encode(identity, ret, expected);
    return memcmp(block, expected, CRC_AT + sizeof(uint32_t)) == 0;
}

int proof_read(struct disk *disk, const struct identity *identity, struct log_proof *ret, struct err *err) {
    *ret = (struct log_proof){0};
    for (unsigned slot = 0; slot < SLOTS; slot++) {
        uint8_t block[DISK_BLOCK];
        struct log_proof found;
        size_t len = 0;
        errno = 0;
        int rc = disk_read(disk, PROGRESS_FILE, slot_offset(slot), block, sizeof block, &len, err);
        if (rc == ERR_NOT_FOUND || (rc == ERR_IO && errno == EIO)) continue;
        if (rc != 0) return rc;
        if (len < sizeof block || !slot_decode(identity, block, &found) || found.group <= ret->group) continue;
        *ret = found;
        ret->slot = slot;
    }
    return 0;
}

int proof_write(struct disk *disk, const struct identity *identity, const struct log_proof *proof, struct err *err) {
    uint8_t block[DISK_BLOCK];
    slot_encode(identity, proof, block);
    int rc = disk_write_at(disk, PROGRESS_FILE, slot_offset(proof->slot), block, sizeof block, err);
    return rc == 0 ? disk_sync(disk, PROGRESS_FILE, err) : rc;
}
