/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/manifest.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "agent/volumes/copier/tar.h"
#include "base/buf.h"
#include "base/crc32c.h"

#define HEADER_BYTES 16
#define CRC_BYTES    4

enum { /* offsets in an entry */
       AT_DEPTH = 0,
       AT_NAME_LEN = 2,
       AT_FLAGS = 3,
       AT_GENERATION = 4,
       AT_INODE = 8,
       AT_SIZE = 16,
       AT_CTIME = 24,
       AT_CONTENT = 32,
       AT_METADATA = 48,
       AT_NAME = 56,
       ENTRY_BYTES_MAX = AT_NAME + NAME_MAX + CRC_BYTES
};

FILE *manifest_open(int dir_fd, const char *name, bool create) {
    int fd = openat(dir_fd, name, (create ? O_RDWR | O_CREAT | O_TRUNC : O_RDONLY) | O_NOFOLLOW | O_CLOEXEC, 0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, create ? "w+" : "r");
    if (fd >= 0 && !file) (void)close(fd);
    return file;
}

/* ---- reading ---- */

static bool name_is_valid(const char *name, size_t len, bool is_top) {
    if (strlen(name) != len || strchr(name, '/') || strcmp(name, "..") == 0) return false;
    return is_top == (strcmp(name, ".") == 0);
}

/* Returns false if the entry is damaged. */
static bool entry_read(struct manifest_reader *r, bool is_top) {
    uint8_t bytes[ENTRY_BYTES_MAX];
    unsigned depth_max = r->depth + (r->record.flags & FILE_DIRECTORY ? 1 : 0);
    r->has_entry = false;
    if (fread_unlocked(bytes, AT_NAME, 1, r->file) != 1) return false;
    size_t len = bytes[AT_NAME_LEN];
    if (fread_unlocked(bytes + AT_NAME, len + CRC_BYTES, 1, r->file) != 1) return false;
    r->crc = crc32c(r->crc, bytes, AT_NAME + len);
    if (r->crc != load_u32(bytes + AT_NAME + len)) return false;
    if (len == 0) return !is_top;
    r->depth = load_u16(bytes + AT_DEPTH);
    memcpy(r->name, bytes + AT_NAME, len);
    r->name[len] = '\0';
    r->record = (struct file_record){.flags = bytes[AT_FLAGS],
                                     .generation = load_u32(bytes + AT_GENERATION),
                                     .inode = load_u64(bytes + AT_INODE),
                                     .size = load_u64(bytes + AT_SIZE),
                                     .ctime_ns = load_u64(bytes + AT_CTIME),
                                     .content = {load_u64(bytes + AT_CONTENT), load_u64(bytes + AT_CONTENT + 8)},
                                     .metadata = load_u64(bytes + AT_METADATA)};
    r->has_entry = r->record.flags & FILE_PRESENT && is_top == (r->depth == 0) && r->depth <= depth_max &&
                   r->depth <= TAR_DEPTH_MAX && name_is_valid(r->name, len, is_top);
    return r->has_entry;
}

void manifest_read_begin(struct manifest_reader *r, FILE *file) {
    uint8_t header[HEADER_BYTES];
    *r = (struct manifest_reader){.file = file, .damaged = file != NULL};
    if (!file || fseek(file, 0, SEEK_SET) != 0 || fread_unlocked(header, sizeof header, 1, file) != 1) return;
    if (load_u32(header) != MANIFEST_FILE_MAGIC || load_u32(header + 4) != MANIFEST_FILE_VERSION) return;
    r->history = load_u64(header + 8);
    r->crc = crc32c(0, header, sizeof header);
    r->damaged = !entry_read(r, true);
}

void manifest_read_next(struct manifest_reader *r) {
    if (r->has_entry) r->damaged = !entry_read(r, false);
}

bool manifest_has_sibling(struct manifest_reader *r, unsigned depth) {
    while (r->has_entry && r->depth > depth)
        manifest_read_next(r);
    return r->has_entry && r->depth == depth;
}

struct file_record manifest_find(struct manifest_reader *r, unsigned depth, const char *name) {
    while (manifest_has_sibling(r, depth)) {
        int order = strcmp(r->name, name);
        if (order > 0) break;
        const struct file_record record = r->record;
        manifest_read_next(r);
        if (order == 0) return record;
    }
    return (struct file_record){0};
}

/* ---- writing ---- */

static void bytes_put(struct manifest_writer *w, const uint8_t *bytes, size_t len) {
    if (w->file && !w->sys && fwrite_unlocked(bytes, len, 1, w->file) != 1) w->sys = errno;
}

void manifest_write_begin(struct manifest_writer *w, FILE *file, uint64_t history) {
    uint8_t header[HEADER_BYTES];
    store_u32(header, MANIFEST_FILE_MAGIC);
    store_u32(header + 4, MANIFEST_FILE_VERSION);
    store_u64(header + 8, history);
    *w = (struct manifest_writer){.file = file, .crc = crc32c(0, header, sizeof header)};
    if (file && fseek(file, 0, SEEK_SET) != 0) w->sys = errno;
    bytes_put(w, header, sizeof header);
}

void manifest_write(struct manifest_writer *w, unsigned depth, const char *name, const struct file_record *record) {
    uint8_t bytes[ENTRY_BYTES_MAX];
    size_t len = strnlen(name, NAME_MAX);
    store_u16(bytes + AT_DEPTH, (uint16_t)depth);
    bytes[AT_NAME_LEN] = (uint8_t)len;
    bytes[AT_FLAGS] = record->flags;
    store_u32(bytes + AT_GENERATION, record->generation);
    store_u64(bytes + AT_INODE, record->inode);
    store_u64(bytes + AT_SIZE, record->size);
    store_u64(bytes + AT_CTIME, record->ctime_ns);
    store_u64(bytes + AT_CONTENT, record->content.lo);
    store_u64(bytes + AT_CONTENT + 8, record->content.hi);
    store_u64(bytes + AT_METADATA, record->metadata);
    memcpy(bytes + AT_NAME, name, len);
    w->crc = crc32c(w->crc, bytes, AT_NAME + len);
    store_u32(bytes + AT_NAME + len, w->crc);
    bytes_put(w, bytes, AT_NAME + len + CRC_BYTES);
}

int manifest_write_end(struct manifest_writer *w) {
    manifest_write(w, 0, "", &(struct file_record){0});
    if (w->file && !w->sys && fflush(w->file) != 0) w->sys = errno;
    return w->sys;
}
