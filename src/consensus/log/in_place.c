/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/in_place.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "base/log.h"
#include "consensus/log/crash_mark.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/known_nodes.h"
#include "consensus/log/progress.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal_format.h"

#define ZFS_MAGIC      0x2fc12fc1u
#define BCACHEFS_MAGIC 0xca451a4eu
#define COPY_NAME      DISK_TEMP_PREFIX "in-place"
#define COPY_BYTES     65536u
#define EXTENTS        64u /* that are asked for at a time */

static bool is_overwritten(const char *name) {
    uint64_t seq;
    return wal_segment_name_parse(name, &seq) || wal_spare_name_parse(name, &seq) || !strcmp(name, VOTE_FILE) ||
           !strcmp(name, KNOWN_NODES_FILE) || !strcmp(name, PROGRESS_FILE) || !strcmp(name, CRASH_FILE);
}

static bool has_nocow(int fd) {
    int flags = 0;
    return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_NOCOW_FL);
}

/* New files inherit the attribute. btrfs refuses it together with compression. */
static bool nocow_set(int dir) {
    int flags = 0;
    if (ioctl(dir, FS_IOC_GETFLAGS, &flags) != 0) return false;
    if (flags & FS_NOCOW_FL) return true;
    int plain = flags & ~(FS_COMPR_FL | FS_NOCOMP_FL), wanted = plain | FS_NOCOW_FL;
    if (plain != flags && ioctl(dir, FS_IOC_SETFLAGS, &plain) != 0) return false;
    return ioctl(dir, FS_IOC_SETFLAGS, &wanted) == 0;
}

static bool shares_blocks(int fd) {
    struct fiemap *map = malloc(sizeof *map + EXTENTS * sizeof *map->fm_extents);
    bool shared = false;
    for (uint64_t from = 0; map && !shared;) {
        memset(map, 0, sizeof *map + EXTENTS * sizeof *map->fm_extents);
        map->fm_start = from;
        map->fm_length = FIEMAP_MAX_OFFSET;
        map->fm_extent_count = EXTENTS;
        if (ioctl(fd, FS_IOC_FIEMAP, map) != 0 || map->fm_mapped_extents == 0) break;
        for (unsigned i = 0; i < map->fm_mapped_extents; i++) {
            shared |= (map->fm_extents[i].fe_flags & FIEMAP_EXTENT_SHARED) != 0;
            from = map->fm_extents[i].fe_logical + map->fm_extents[i].fe_length;
        }
    }
    free(map);
    return shared;
}

/* A copy by the kernel would share the blocks again. */
static bool bytes_copy(int from, int to, off_t size) {
    char piece[COPY_BYTES];
    if (size > 0 && posix_fallocate(to, 0, size) != 0) return false;
    for (off_t at = 0; at < size;) {
        ssize_t n = pread(from, piece, sizeof piece, at);
        if (n <= 0 || pwrite(to, piece, (size_t)n, at) != n) return false;
        at += n;
    }
    return true;
}

/* It does not try without ample space, because the attempt would briefly fill the disk for all its other users. */
static bool file_renew(int dir, const char *name, int fd) {
    struct stat st;
    struct statfs fs;
    if (fstat(fd, &st) != 0 || fstatfs(dir, &fs) != 0) return false;
    if (fs.f_bavail * (uint64_t)fs.f_frsize < 2 * (uint64_t)st.st_size) return false;
    int copy = openat(dir, COPY_NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (copy < 0) return false;
    bool done = fchown(copy, st.st_uid, st.st_gid) == 0 && bytes_copy(fd, copy, st.st_size) && fsync(copy) == 0;
    done = close(copy) == 0 && done && renameat(dir, COPY_NAME, dir, name) == 0;
    if (!done) (void)unlinkat(dir, COPY_NAME, 0);
    if (done) log_event(LOG_INFO, "file_renewed", "name=%s bytes=%lld", name, (long long)st.st_size);
    return done;
}

static bool file_arrange(int dir, const char *name, bool needs_nocow, bool *ret_renewed) {
    int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return false;
    bool fine = (!needs_nocow || has_nocow(fd)) && !shares_blocks(fd);
    if (!fine && file_renew(dir, name, fd)) fine = *ret_renewed = true;
    (void)close(fd);
    return fine;
}

static int entry_is_overwritten(const struct dirent *entry) {
    return is_overwritten(entry->d_name);
}

bool in_place_arrange(int dir, bool *ret_renewed) {
    struct statfs fs;
    struct dirent **entries;
    uint32_t type = fstatfs(dir, &fs) == 0 ? (uint32_t)fs.f_type : 0;
    if (type == ZFS_MAGIC || type == BCACHEFS_MAGIC || type == F2FS_SUPER_MAGIC || type == NILFS_SUPER_MAGIC)
        return false;
    bool btrfs = type == BTRFS_SUPER_MAGIC;
    if (!btrfs && type != XFS_SUPER_MAGIC) return true;
    if (btrfs && !nocow_set(dir)) return false;
    int count = scandirat(dir, ".", &entries, entry_is_overwritten, NULL);
    if (count < 0) return false;
    bool all = true;
    for (int i = 0; i < count; i++) {
        all &= file_arrange(dir, entries[i]->d_name, btrfs, ret_renewed);
        free(entries[i]);
    }
    free((void *)entries);
    return all;
}
