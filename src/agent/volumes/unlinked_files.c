/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/unlinked_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "agent/common/freezer.h"
#include "agent/volumes/volumes_private.h"
#include "agent/volumes/writers.h"
#include "base/clock.h"

struct search {
    dev_t device;
    uint64_t end_us, most_bytes;
};

/* A descriptor may belong to a network file system that does not respond, so only cached attributes are read. */
static uint64_t descriptor_bytes(const struct search *s, int descriptors_fd, const char *number) {
    struct statx st;
    if (statx(descriptors_fd, number, AT_STATX_DONT_SYNC, STATX_TYPE | STATX_NLINK | STATX_BLOCKS, &st) != 0) return 0;
    const bool is_unlinked = S_ISREG(st.stx_mode) && st.stx_nlink == 0;
    return is_unlinked && makedev(st.stx_dev_major, st.stx_dev_minor) == s->device ? st.stx_blocks * S_BLKSIZE : 0;
}

static void process_search(void *ctx, long pid) {
    struct search *s = ctx;
    char path[48];
    uint64_t bytes = 0;
    (void)snprintf(path, sizeof path, "/proc/%ld/fd", pid);
    DIR *descriptors = clock_mono_us() < s->end_us ? opendir(path) : NULL;
    if (!descriptors) return;
    for (const struct dirent *e; clock_mono_us() < s->end_us && (e = readdir(descriptors)) != NULL;)
        bytes += descriptor_bytes(s, dirfd(descriptors), e->d_name);
    (void)closedir(descriptors);
    s->most_bytes = MAX(s->most_bytes, bytes);
}

uint64_t unlinked_files_bytes(const struct volume *volume, uint64_t limit_us) {
    struct stat disk;
    if (fstat(volume->place.work_fd, &disk) != 0) return 0;
    struct search s = {.device = disk.st_dev, .end_us = clock_mono_us() + limit_us};
    for (const struct instance *task = NULL; (task = claims_next_writer(volume, task)) != NULL;)
        if (claim_pause(task)->group) freezer_members_visit(claim_pause(task)->group, process_search, &s);
    return s.most_bytes;
}
