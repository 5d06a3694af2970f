/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/copier/direct_io.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "agent/common/freezer.h"
#include "agent/volumes/copier/tree_walk.h"
#include "base/text_file.h"

struct ext4_move_extent {
    uint32_t reserved, donor_fd;
    uint64_t start, donor_start, len, moved_len;
};
#define EXT4_MOVE_EXTENT _IOWR('f', 15, struct ext4_move_extent)

struct drain {
    int directory_fd;
    dev_t device;
    struct statfs fs;
    bool frozen;
};

/* ext4 rejects an empty donor before it waits, and a length of 0 afterwards. */
static void file_drain(const struct drain *d, int handle, uint64_t size) {
    bool is_ext4 = d->fs.f_type == EXT4_SUPER_MAGIC;
    uint64_t block = (uint64_t)d->fs.f_bsize;
    int fd = file_reopen(handle, (is_ext4 ? O_RDWR : O_RDONLY) | O_NONBLOCK);
    if (fd < 0) return;
    int spare = openat(d->directory_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    const struct file_clone_range first_block = {.src_fd = fd, .src_length = size > block ? block : 0};
    struct ext4_move_extent nothing = {.donor_fd = (uint32_t)spare};
    if (spare >= 0 && !is_ext4) (void)ioctl(spare, FICLONERANGE, &first_block);
    if (spare >= 0 && is_ext4 && ftruncate(spare, (off_t)block) == 0) (void)ioctl(fd, EXT4_MOVE_EXTENT, &nothing);
    if (spare >= 0) (void)close(spare);
    (void)close(fd);
}

/* The file may be on a server that hangs, so only its cached attributes are read. */
static void descriptor_drain(const struct drain *d, long pid, const char *number) {
    char path[64], text[128];
    struct statx st;
    (void)snprintf(path, sizeof path, "/proc/%ld/fdinfo/%.12s", pid, number);
    (void)text_file_read(AT_FDCWD, path, text, sizeof text);
    const char *line = strstr(text, "\nflags:");
    long flags = line ? strtol(line + strlen("\nflags:"), NULL, 8) : 0;
    if (!(flags & O_DIRECT) || (flags & O_ACCMODE) == O_RDONLY) return;
    (void)snprintf(path, sizeof path, "/proc/%ld/fd/%.12s", pid, number);
    int handle = open(path, O_PATH | O_CLOEXEC);
    if (handle < 0) return;
    if (statx(handle, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_SIZE, &st) == 0 &&
        S_ISREG(st.stx_mode) && makedev(st.stx_dev_major, st.stx_dev_minor) == d->device)
        file_drain(d, handle, st.stx_size);
    (void)close(handle);
}

static bool has_io_ring(long pid) {
    char path[48], line[512];
    bool found = false;
    (void)snprintf(path, sizeof path, "/proc/%ld/maps", pid);
    FILE *maps = fopen(path, "re");
    while (maps && !found && fgets(line, sizeof line, maps))
        found = strstr(line, "[aio]") || strstr(line, "[io_uring]");
    if (maps) (void)fclose(maps);
    return found;
}

static void process_drain(void *ctx, long pid) {
    const struct drain *d = ctx;
    char path[48];
    (void)snprintf(path, sizeof path, "/proc/%ld/fdinfo", pid);
    DIR *descriptors = !d->frozen || has_io_ring(pid) ? opendir(path) : NULL;
    if (!descriptors) return;
    for (const struct dirent *e; (e = readdir(descriptors)) != NULL;)
        if (e->d_name[0] != '.') descriptor_drain(d, pid, e->d_name);
    (void)closedir(descriptors);
}

void direct_io_drain(const char *group, int directory_fd, bool frozen) {
    struct drain d = {.directory_fd = directory_fd, .frozen = frozen};
    struct stat st;
    if (fstat(directory_fd, &st) != 0 || fstatfs(directory_fd, &d.fs) != 0) return;
    d.device = st.st_dev;
    freezer_members_visit(group, process_drain, &d);
}
