/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/progress.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"

#define PROGRESS_MAGIC  UINT64_C(0x3152504c434e4f43) /* "CONCLPR1" */
#define PROGRESS_FORMAT 1u
#define CRC_AT          12u
#define MEMBERS_AT      80u
#define MEMBER_BYTES    40u
#define LEADER_SEEN_AT  (MEMBERS_AT + PROGRESS_MEMBERS_MAX * MEMBER_BYTES)

static struct progress_member *member_of(struct progress *p, uint64_t id) {
    for (uint32_t i = 0; i < p->count; i++)
        if (p->members[i].id == id) return &p->members[i];
    return NULL;
}

void progress_note(struct progress *p, const struct progress_member *member) {
    struct progress_member *m = member_of(p, member->id);
    if (!m && p->count < PROGRESS_MEMBERS_MAX) m = &p->members[p->count++];
    for (uint32_t i = 0; !m && i < p->count; i++) {
        bool least = true;
        for (uint32_t k = 0; k < p->count && least; k++)
            least = p->members[i].held.index <= p->members[k].held.index;
        if (least) m = &p->members[i];
    }
    if (m->id != member->id || m->directory != member->directory || member->held.index > m->held.index) *m = *member;
}

const struct progress_member *progress_member_of(const struct progress *p, uint64_t id, uint64_t directory) {
    const struct progress_member *m = member_of((struct progress *)p, id);
    return m && m->directory == directory ? m : NULL;
}

void progress_encode(const struct identity *identity, const struct progress *p, uint8_t ret[DISK_BLOCK]) {
    memset(ret, 0, DISK_BLOCK);
    store_u64(ret, PROGRESS_MAGIC);
    store_u32(ret + 8, PROGRESS_FORMAT);
    memcpy(ret + 16, identity->cluster_id, 16);
    store_u64(ret + 32, identity->node_id);
    store_u64(ret + 40, identity->directory);
    store_u64(ret + 48, p->applied.index);
    store_u64(ret + 56, p->applied.term);
    store_u32(ret + 64, p->count);
    store_u64(ret + 72, p->leader);
    store_u64(ret + LEADER_SEEN_AT, p->leader_seen_wall_ms);
    for (uint32_t i = 0; i < p->count; i++) {
        uint8_t *at = ret + MEMBERS_AT + i * MEMBER_BYTES;
        store_u64(at, p->members[i].id);
        store_u64(at + 8, p->members[i].directory);
        store_u64(at + 16, p->members[i].held.index);
        store_u64(at + 24, p->members[i].held.term);
        store_u64(at + 32, p->members[i].process);
    }
    store_u32(ret + CRC_AT, crc32c(0, ret, DISK_BLOCK));
}

bool progress_decode(const struct identity *identity, const uint8_t block[DISK_BLOCK], struct progress *ret) {
    uint8_t copy[DISK_BLOCK];
    *ret = (struct progress){0};
    memcpy(copy, block, sizeof copy);
    store_u32(copy + CRC_AT, 0);
    uint32_t count = load_u32(block + 64);
    if (load_u64(block) != PROGRESS_MAGIC || load_u32(block + 8) != PROGRESS_FORMAT || count > PROGRESS_MEMBERS_MAX ||
        crc32c(0, copy, sizeof copy) != load_u32(block + CRC_AT))
        return false;
    if (memcmp(block + 16, identity->cluster_id, 16) != 0 || load_u64(block + 32) != identity->node_id ||
        load_u64(block + 40) != identity->directory)
        return false;
    ret->applied = (struct log_place){load_u64(block + 48), load_u64(block + 56)};
    ret->leader = load_u64(block + 72);
    ret->leader_seen_wall_ms = load_u64(block + LEADER_SEEN_AT);
    ret->count = count;
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *at = block + MEMBERS_AT + i * MEMBER_BYTES;
        ret->members[i] = (struct progress_member){.id = load_u64(at),
                                                   .directory = load_u64(at + 8),
                                                   .process = load_u64(at + 32),
                                                   .held = {load_u64(at + 16), load_u64(at + 24)}};
    }
    return true;
}

int progress_read(struct disk *disk, const struct identity *identity, struct progress *ret, struct err *err) {
    uint8_t block[DISK_BLOCK];
    size_t len = 0;
    *ret = (struct progress){0};
    errno = 0;
    int rc = disk_read(disk, PROGRESS_FILE, 0, block, sizeof block, &len, err);
    if (rc == ERR_NOT_FOUND || (rc == ERR_IO && errno == EIO)) return 0; /* a bad sector is damage too */
    if (rc == 0 && len == sizeof block) (void)progress_decode(identity, block, ret);
    return rc;
}

int progress_forget(struct disk *disk, struct err *err) {
    int rc = disk_remove(disk, PROGRESS_FILE, err);
    return rc == 0 ? disk_sync_dir(disk, err) : rc;
}
