/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/file_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define BYTES_PER_SECOND (4u << 20)

static int damage_at(struct file_check *c, uint64_t offset, const char *what) {
    return err_set(&c->why, ERR_CORRUPT, "%s at offset %" PRIu64, what, offset);
}

/* Each verify function receives the bytes at c->offset, and advances the offset past those that it has verified. */

static int content_verify(struct file_check *c, const uint8_t *piece, size_t len) {
    for (size_t i = 0; i < len; i++)
        if (piece[i] != c->expected[c->offset + i]) return damage_at(c, c->offset + i, "wrong content");
    c->offset += len;
    return 0;
}

void file_check_content(struct file_check *c, const char *name, const uint8_t *expected, size_t len) {
    *c = (struct file_check){.verify = content_verify, .expected = expected, .size = len};
    (void)snprintf(c->name, sizeof c->name, "%s", name);
}

/* The bytes after the last durable group may be changing, so they only have to be readable. A start reads them too. */
static int segment_verify(struct file_check *c, const uint8_t *piece, size_t len) {
    const struct wal_extent *extent = &c->extent;
    const uint64_t begin = c->offset, end = begin + len;
    if (begin == 0 && extent->written > 0) {
        struct wal_segment_header header;
        if (wal_segment_header_decode(piece, &header) != 0 || header.seq != extent->seq ||
            header.nonce != extent->nonce)
            return damage_at(c, 0, "corrupt segment header");
        c->group_crc = header.prev_crc;
        c->offset = DISK_BLOCK;
    }
    c->group_bytes = 0;
    while (!c->groups_done && c->offset < extent->written && c->offset < end) {
        const uint8_t *bytes = piece + (c->offset - begin);
        struct wal_group_header group;
        if (!wal_group_header_decode(bytes, extent->written - c->offset, &group) || group.nonce != extent->nonce ||
            group.prev_crc != c->group_crc)
            return damage_at(c, c->offset, "corrupt record group header");
        size_t size = wal_group_size(group.length);
        if (c->offset + size > end) {
            c->group_bytes = size;
            return 0;
        }
        if (!wal_group_body_ok(bytes, &group)) return damage_at(c, c->offset, "corrupt record group");
        c->group_crc = group.crc;
        c->groups_done = (group.flags & WAL_FINAL) != 0;
        c->offset += size;
    }
    c->offset = end;
    return 0;
}

void file_check_segment(struct file_check *c, const struct wal_extent *extent) {
    *c = (struct file_check){.verify = segment_verify, .extent = *extent, .size = extent->bytes};
    wal_segment_name(extent->seq, c->name);
}

static int snapshot_verify(struct file_check *c, const uint8_t *piece, size_t len) {
    struct fault fault = {0};
    int rc = 0;
    if (!c->decoder)
        rc = snapshot_decoder_new(c->cluster_id, &c->snapshot, c->name, c->size, NULL, &c->decoder, &c->why);
    if (rc == 0) rc = snapshot_decoder_data(c->decoder, piece, len, &fault, &c->why);
    c->offset += len;
    if (rc == 0 && c->offset == c->size) rc = snapshot_decoder_end(c->decoder, NULL, &fault, &c->why);
    if (rc == ERR_NOMEM) { /* A decoder cannot continue after an error, so the check starts over. */
        file_check_done(c);
        c->offset = 0;
    }
    return rc == ERR_CORRUPT ? damage_at(c, fault.offset, fault.text) : rc;
}

void file_check_snapshot(struct file_check *c, const char *name, const uint8_t cluster_id[16],
                         const struct snapshot_id *id) {
    *c = (struct file_check){.verify = snapshot_verify, .cluster_id = cluster_id, .snapshot = *id};
    (void)snprintf(c->name, sizeof c->name, "%s", name);
}

static int size_verify(struct file_check *c, struct disk *disk) {
    uint64_t size = 0;
    int rc = disk_size(disk, c->name, &size, &c->why);
    if (rc != 0) return rc;
    if (size == 0) return err_set(&c->why, ERR_CORRUPT, "the file is empty");
    if (c->size == 0) c->size = size; /* A snapshot records its size in its footer. */
    if (size == c->size) return 0;
    return err_set(&c->why, ERR_CORRUPT, "the file has %" PRIu64 " bytes instead of %" PRIu64, size, c->size);
}

/* Steps run on all threads of the pool, and malloc would keep the pages of one piece resident for each thread. */
static void piece_free(uint8_t *piece, size_t len) {
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    if (len >= FILE_CHECK_PIECE && (uintptr_t)piece % page == 0) (void)madvise(piece, len - len % page, MADV_DONTNEED);
    free(piece);
}

static int piece_verify(struct file_check *c, struct disk *disk) {
    size_t len = c->group_bytes > FILE_CHECK_PIECE ? c->group_bytes : FILE_CHECK_PIECE;
    if (len > c->size - c->offset) len = (size_t)(c->size - c->offset);
    size_t padded = (len + DISK_BLOCK - 1) / DISK_BLOCK * DISK_BLOCK;
    uint8_t *piece = aligned_alloc(DISK_BLOCK, padded);
    if (!piece) return err_set(&c->why, ERR_NOMEM, "not enough memory to read %s", c->name);
    int rc = disk_read_uncached(disk, c->name, c->offset, piece, padded, &c->step_bytes, &c->why);
    if (rc == 0 && c->step_bytes < len) rc = damage_at(c, c->offset + c->step_bytes, "unexpected end of file");
    if (rc == 0) rc = c->verify(c, piece, len);
    piece_free(piece, padded);
    return rc;
}

enum file_check_result file_check_step(struct file_check *c, struct disk *disk) {
    c->step_bytes = 0;
    int rc = c->offset == 0 ? size_verify(c, disk) : 0;
    if (rc == 0) rc = piece_verify(c, disk);
    if (rc == ERR_BUSY || rc == ERR_NOMEM) return FILE_CHECK_RETRY;
    if (rc == ERR_NOT_FOUND) (void)err_set(&c->why, rc, "the file is missing");
    if (rc != 0) return FILE_CHECK_DAMAGED;
    return c->offset == c->size ? FILE_CHECK_INTACT : FILE_CHECK_MORE;
}

void file_check_done(struct file_check *c) {
    snapshot_decoder_free(c->decoder);
    c->decoder = NULL;
}

int file_check_read_back(struct file_check *c, struct disk *disk, struct err *err) {
    enum file_check_result result = FILE_CHECK_MORE;
    while (result == FILE_CHECK_MORE)
        result = file_check_step(c, disk);
    file_check_done(c);
    if (result == FILE_CHECK_INTACT) return 0;
    return err_set(err, ERR_IO, "the new file failed verification: %.200s", c->why.text);
}

uint64_t file_check_pause_ms(uint64_t bytes, uint64_t total_bytes, uint64_t interval_ms) {
    uint64_t needed = interval_ms > 0 ? 2 * total_bytes * 1000 / interval_ms : 0;
    return bytes * 1000 / (needed > BYTES_PER_SECOND ? needed : BYTES_PER_SECOND);
}
