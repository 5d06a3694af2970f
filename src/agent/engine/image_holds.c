/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/image_holds.h"

#include <dirent.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/preparer.h"

#define LIST_BYTES (1u << 20)

struct hold {
    struct flock range;
    uint64_t until_ms;
};

/* F_OFD_GETLK ignores the locks of its own descriptor, so a hold does not renew itself. */
static void entry_hold(struct image_holds *h, const char *name, uint64_t until_ms) {
    struct flock user = cache_lock_range(name, F_WRLCK);
    struct hold hold = {cache_lock_range(name, F_RDLCK), until_ms}, *all = (void *)h->list.data;
    if (fcntl(h->locks_fd, F_OFD_GETLK, &user) != 0 || user.l_type != F_RDLCK) return;
    if (fcntl(h->locks_fd, F_OFD_SETLK, &hold.range) != 0) return;
    for (size_t i = 0; i < h->list.len / sizeof hold; i++) {
        if (all[i].range.l_start != hold.range.l_start) continue;
        all[i].until_ms = until_ms;
        return;
    }
    (void)buf_append(&h->list, &hold, sizeof hold); /* An unlisted lock ends with the last hold. */
}

void image_holds_renew(struct image_holds *h, int work_fd, uint64_t until_ms) {
    if (!h->is_open) {
        h->locks_fd = openat(work_fd, CACHE_DIRECTORY "/" CACHE_LOCKS, O_RDONLY | O_CLOEXEC);
        if (h->locks_fd < 0) return;
        h->is_open = true;
        buf_init(&h->list, LIST_BYTES);
    }
    int fd = openat(work_fd, CACHE_DIRECTORY "/images", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    if (!dir) return;
    for (const struct dirent *entry; (entry = readdir(dir));)
        entry_hold(h, entry->d_name, until_ms);
    (void)closedir(dir);
}

bool image_holds_expire(struct image_holds *h, uint64_t now_ms) {
    struct hold *all = (void *)h->list.data;
    size_t count = h->list.len / sizeof *all, kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (now_ms < all[i].until_ms) {
            all[kept++] = all[i];
            continue;
        }
        all[i].range.l_type = F_UNLCK;
        (void)fcntl(h->locks_fd, F_OFD_SETLK, &all[i].range);
    }
    h->list.len = kept * sizeof *all;
    if (h->is_open && !kept) {
        (void)close(h->locks_fd);
        buf_done(&h->list);
        *h = (struct image_holds){0};
    }
    return kept < count;
}
