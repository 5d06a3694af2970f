/* SPDX-License-Identifier: Apache-2.0 */
#include "faults.h"

#include <string.h>

#include "base/check.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/wal_format.h"
#include "sim_disk.h"

#define FILES_MAX  4096u
#define GROUPS_MAX 65536u

static char names[FILES_MAX][DISK_NAME_MAX];
static const uint8_t zeros[DISK_BLOCK];

static size_t names_list(struct sim_disk *disk) {
    size_t n = sim_disk_names(disk, names, FILES_MAX);
    CHECK(n <= FILES_MAX);
    return n;
}

static void records_note(const uint8_t *bytes, const struct wal_group_header *g, struct logged_group *ret) {
    struct wal_record record;
    uint64_t next = ret->lowest = ret->highest = g->first_index;
    for (size_t offset = 0; wal_record_next(bytes, g, &offset, &record) == 1;) {
        ret->truncates |= record.type == WAL_TRUNCATE;
        next = record.type == WAL_TRUNCATE ? record.index : record.type == WAL_RESET ? record.index + 1 : next + 1;
        if (next < ret->lowest) ret->lowest = next;
        if (next - 1 > ret->highest) ret->highest = next - 1;
    }
}

const struct logged_group *groups_list(struct sim_disk *disk, size_t *ret_n) {
    static struct logged_group groups[GROUPS_MAX];
    const size_t n_names = names_list(disk);
    *ret_n = 0;
    for (size_t i = 0; i < n_names; i++) {
        struct wal_segment_header h;
        struct wal_group_header g;
        uint64_t seq;
        size_t len;
        const uint8_t *bytes = sim_disk_data(disk, names[i], &len);
        if (!wal_segment_name_parse(names[i], &seq) || wal_segment_header_decode(bytes, &h) || h.seq != seq) continue;
        for (size_t at = DISK_BLOCK; at < len; at += wal_group_size(g.length)) {
            if (!wal_group_header_decode(bytes + at, len - at, &g) || g.nonce != h.nonce ||
                !wal_group_body_ok(bytes + at, &g))
                break;
            if (g.count == 0) continue;
            CHECK(*ret_n < GROUPS_MAX);
            struct logged_group *group = &groups[(*ret_n)++];
            *group = (struct logged_group){.offset = at, .bytes = wal_group_size(g.length)};
            memcpy(group->file, names[i], DISK_NAME_MAX);
            records_note(bytes + at, &g, group);
        }
    }
    return groups;
}

/* Everything from the group on reads as zeros, also in later segments. */
static void tail_zero(struct sim_disk *disk, const struct logged_group *from) {
    const size_t n = names_list(disk);
    for (size_t i = 0; i < n; i++) {
        uint64_t seq;
        size_t len;
        const int order = strcmp(names[i], from->file);
        if (!wal_segment_name_parse(names[i], &seq) || order < 0) continue;
        (void)sim_disk_data(disk, names[i], &len);
        for (size_t at = order == 0 ? from->offset : 0; at < len; at += DISK_BLOCK)
            sim_disk_poke(disk, names[i], at, zeros, DISK_BLOCK);
    }
}

static void snapshots_damage(struct sim_disk *disk, uint64_t random) {
    const size_t n = names_list(disk);
    for (size_t i = 0; i < n; i++) {
        struct snapshot_id id;
        size_t len;
        if (!snapshot_name_parse(names[i], &id)) continue;
        (void)sim_disk_data(disk, names[i], &len);
        sim_disk_flip(disk, names[i], random % len, 0);
    }
}

void disk_fault_apply(struct sim_disk *disk, const struct disk_fault *fault) {
    size_t n, len;
    const struct logged_group *groups = groups_list(disk, &n), *hit = &groups[fault->group];
    const struct logged_group *other = &groups[(fault->group + 1 + fault->random % (n > 1 ? n - 1 : 1)) % n];
    uint8_t block[DISK_BLOCK];
    switch (fault->kind) {
    case STRIKE_ZEROED_TAIL:
        tail_zero(disk, hit);
        break;
    case STRIKE_LOST_FILE:
        sim_disk_delete(disk, hit->file);
        break;
    case STRIKE_MISDIRECTED:
        memcpy(block, sim_disk_data(disk, other->file, &len) + other->offset, sizeof block);
        sim_disk_poke(disk, hit->file, hit->offset, other == hit ? zeros : block, sizeof block);
        break;
    case STRIKE_BAD_SECTOR:
        sim_disk_set_bad_sector(disk, hit->file, hit->offset + fault->random % hit->bytes);
        break;
    case STRIKE_BAD_SNAPSHOT:
        snapshots_damage(disk, fault->random);
        break;
    default:
        sim_disk_flip(disk, hit->file, hit->offset + fault->random % hit->bytes, 0);
    }
}
