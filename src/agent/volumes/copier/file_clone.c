/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/file_clone.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <unistd.h>

#define EXTENTS_AT_ONCE 1024
#define HOLE            UINT64_MAX /* as a physical address: the range reads as zeros */
#define PLAIN_FLAGS     (FIEMAP_EXTENT_LAST | FIEMAP_EXTENT_SHARED | FIEMAP_EXTENT_MERGED)

bool file_clone_works(int from_dir_fd, int to_dir_fd) {
    struct stat from, to;
    if (fstat(from_dir_fd, &from) != 0 || fstat(to_dir_fd, &to) != 0 || from.st_dev != to.st_dev) return false;
    int a = openat(to_dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    int b = openat(to_dir_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    bool works = a >= 0 && b >= 0 && ioctl(b, FICLONE, a) == 0;
    if (a >= 0) (void)close(a);
    if (b >= 0) (void)close(b);
    return works;
}

int file_clone(const struct open_file *from, int empty_fd) {
    return ioctl(empty_fd, FICLONE, from->fd) == 0 ? 0 : errno;
}

struct extent_cursor {
    int fd;
    struct fiemap *map;
    uint32_t index;
    bool exhausted;
};

struct mapping {
    uint64_t physical, end; /* of the requested offset, and the offset up to which the mapping is contiguous */
    bool comparable;
};

/* Offsets must not decrease between calls. */
static int mapping_find(struct extent_cursor *c, uint64_t offset, struct mapping *ret) {
    *ret = (struct mapping){HOLE, UINT64_MAX, true};
    for (;; c->index++) {
        if (c->index == c->map->fm_mapped_extents && !c->exhausted) {
            *c->map = (struct fiemap){.fm_start = offset, .fm_length = UINT64_MAX, .fm_extent_count = EXTENTS_AT_ONCE};
            if (ioctl(c->fd, FS_IOC_FIEMAP, c->map) != 0) return errno;
            c->index = 0;
            c->exhausted = c->map->fm_mapped_extents == 0;
        }
        if (c->exhausted) return 0;
        const struct fiemap_extent *e = &c->map->fm_extents[c->index];
        if (e->fe_logical + e->fe_length <= offset) continue;
        if (e->fe_logical > offset)
            ret->end = e->fe_logical;
        else
            *ret = (struct mapping){e->fe_physical + (offset - e->fe_logical), e->fe_logical + e->fe_length,
                                    !(e->fe_flags & ~(uint32_t)PLAIN_FLAGS)};
        return 0;
    }
}

/* A length of 0 means up to the end of the source. */
static int range_clone(int from_fd, int to_fd, uint64_t offset, uint64_t len) {
    const struct file_clone_range range = {from_fd, offset, len, offset};
    return ioctl(to_fd, FICLONERANGE, &range) == 0 ? 0 : errno;
}

static int differences_clone(struct extent_cursor *from, struct extent_cursor *to, uint64_t size) {
    uint64_t run = 0; /* the start of the differing extents that have not been cloned yet */
    for (uint64_t at = 0, end; at < size; at = end) {
        struct mapping a, b;
        int sys = mapping_find(from, at, &a);
        if (!sys) sys = mapping_find(to, at, &b);
        if (sys) return sys;
        end = a.end < b.end ? a.end : b.end;
        if (!a.comparable || !b.comparable || a.physical != b.physical) continue;
        if (run < at) sys = range_clone(from->fd, to->fd, run, at - run);
        if (sys) return sys;
        run = end < size ? end : size;
    }
    return range_clone(from->fd, to->fd, run, 0);
}

/* Two files that map an offset to the same block have the same data there, once dirty pages have been written. That
 * reasoning is limited to XFS, because btrfs remaps extents after the write has completed, and also relocates them. */
int file_clone_update(const struct open_file *from, int to_fd) {
    const size_t map_bytes = sizeof(struct fiemap) + EXTENTS_AT_ONCE * sizeof(struct fiemap_extent);
    struct statfs fs;
    struct stat to;
    if (fstatfs(to_fd, &fs) != 0 || fstat(to_fd, &to) != 0) return errno;
    if (fs.f_type != XFS_SUPER_MAGIC || to.st_size > from->st.st_size) return EOPNOTSUPP;
    if (sync_file_range(from->fd, 0, 0, SYNC_FILE_RANGE_WRITE_AND_WAIT) != 0) return errno;
    struct extent_cursor a = {.fd = from->fd, .map = calloc(1, map_bytes)};
    struct extent_cursor b = {.fd = to_fd, .map = calloc(1, map_bytes)};
    int sys = a.map && b.map ? differences_clone(&a, &b, (uint64_t)(to.st_size - to.st_size % fs.f_bsize)) : ENOMEM;
    free(a.map);
    free(b.map);
    return sys;
}
