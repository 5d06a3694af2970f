/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/image_holds.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/preparer.h"
#include "base/log.h"

#define LIST_BYTES     (1u << 20)
#define SHORT_LIFE_S   20
#define REPLACEMENT_MS 60000
#define RESTART_MS     600000   /* after a crash, or after the machine has room again */
#define RESTART_MAX_MS 86400000 /* because the agent does not learn that a service was removed */
#define HOLD_MARK      S_ISVTX  /* on the directory of an entry that the next agent is to hold */

struct entry {
    struct flock range;
    bool is_used, was_used; /* at the last scan, and at the one before */
    uint64_t unused_ms;     /* since when it has no user */
    uint64_t crashed_ms;    /* 0: it is not held for a crashed copy */
    uint64_t until_ms;      /* 0: it is not held */
};

static struct entry *entries_begin(const struct image_holds *h) {
    return (void *)h->list.data;
}

static size_t entry_count(const struct image_holds *h) {
    return h->list.len / sizeof(struct entry);
}

static void entry_hold(const struct image_holds *h, struct entry *e, uint64_t until_ms) {
    e->range.l_type = F_RDLCK;
    if (fcntl(h->locks_fd, F_OFD_SETLK, &e->range) == 0) e->until_ms = MAX(e->until_ms, until_ms);
}

static void entry_release(const struct image_holds *h, struct entry *e) {
    e->range.l_type = F_UNLCK;
    (void)fcntl(h->locks_fd, F_OFD_SETLK, &e->range);
    e->until_ms = e->crashed_ms = 0;
}

/* A task touches its entries when it starts. That finds those of a copy which has crashed before a scan saw it. */
static bool was_just_taken(const struct stat *st) {
    return st->st_mtime + SHORT_LIFE_S > time(NULL);
}

static bool entry_stat(int dir_fd, const char *name, struct stat *ret) {
    return cache_name_is_entry(name) && fstatat(dir_fd, name, ret, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(ret->st_mode);
}

static struct entry *entry_find(const struct image_holds *h, const char *name) {
    const struct flock range = cache_lock_range(name, F_RDLCK);
    for (size_t i = 0; i < entry_count(h); i++)
        if (entries_begin(h)[i].range.l_start == range.l_start) return &entries_begin(h)[i];
    return NULL;
}

/* Returns NULL if the list is full. */
static struct entry *entry_list(struct image_holds *h, const char *name) {
    const struct entry fresh = {.range = cache_lock_range(name, F_RDLCK)};
    struct entry *known = entry_find(h, name);
    if (known) return known;
    return buf_append(&h->list, &fresh, sizeof fresh) ? NULL : &entries_begin(h)[entry_count(h) - 1];
}

/* F_OFD_GETLK ignores the locks of its own descriptor, so a hold does not count as a use. */
static void use_note(struct image_holds *h, int dir_fd, const char *name, bool has_crash, uint64_t now_ms) {
    struct flock user = cache_lock_range(name, F_WRLCK);
    struct stat st;
    struct entry *e;
    if (fcntl(h->locks_fd, F_OFD_GETLK, &user) != 0) return;
    const bool is_used = user.l_type == F_RDLCK, is_idle = !is_used && entry_stat(dir_fd, name, &st);
    if (is_idle && (st.st_mode & HOLD_MARK) && !entry_find(h, name) && (e = entry_list(h, name))) {
        e->crashed_ms = now_ms;
        entry_hold(h, e, now_ms + RESTART_MS);
    }
    if ((is_used || (is_idle && has_crash && was_just_taken(&st))) && (e = entry_list(h, name))) {
        e->is_used = is_used;
        e->was_used = true;
    }
}

static void mark_update(const struct image_holds *h, int dir_fd, const char *name, bool has_copies) {
    const struct entry *e = entry_find(h, name);
    const bool is_needed = e && (e->until_ms || (e->is_used && has_copies));
    struct stat st;
    if (!entry_stat(dir_fd, name, &st) || is_needed == ((st.st_mode & HOLD_MARK) != 0)) return;
    if (fchmodat(dir_fd, name, (st.st_mode & ALLPERMS) ^ HOLD_MARK, 0) != 0)
        log_event(LOG_DEBUG, "image_hold_not_recorded", "entry=%s error=\"%s\"", name, strerror(errno));
}

/* Returns whether the entry must stay listed. */
static bool entry_judge(const struct image_holds *h, struct entry *e, struct image_needs needs, uint64_t now_ms) {
    if (e->was_used && !e->is_used) e->unused_ms = now_ms;
    e->was_used = e->is_used;
    if (e->is_used) {
        if (e->crashed_ms) entry_release(h, e);
        if (needs.of_copies) entry_hold(h, e, now_ms + REPLACEMENT_MS);
        return true;
    }
    const bool is_recent = now_ms < e->unused_ms + IMAGE_CRASH_WINDOW_MS;
    if (needs.has_crash && is_recent) {
        e->crashed_ms = now_ms;
        entry_hold(h, e, now_ms + RESTART_MS);
    }
    return is_recent || e->until_ms;
}

void image_holds_scan(struct image_holds *h, int work_fd, struct image_needs needs, uint64_t now_ms) {
    size_t kept = 0;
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
    for (size_t i = 0; i < entry_count(h); i++)
        entries_begin(h)[i].is_used = false;
    for (const struct dirent *entry; (entry = readdir(dir));)
        use_note(h, fd, entry->d_name, needs.has_crash, now_ms);
    for (size_t i = 0; i < entry_count(h); i++)
        if (entry_judge(h, &entries_begin(h)[i], needs, now_ms)) entries_begin(h)[kept++] = entries_begin(h)[i];
    h->list.len = kept * sizeof(struct entry);
    rewinddir(dir);
    for (const struct dirent *entry; (entry = readdir(dir));)
        mark_update(h, fd, entry->d_name, needs.has_copies);
    (void)closedir(dir);
    if (!kept) image_holds_done(h);
}

bool image_holds_expire(struct image_holds *h, bool is_full, uint64_t now_ms) {
    bool has_ended = false;
    for (size_t i = 0; i < entry_count(h); i++) {
        struct entry *e = &entries_begin(h)[i];
        if (!e->until_ms) continue;
        if (is_full && e->crashed_ms) e->until_ms = MIN(now_ms + RESTART_MS, e->crashed_ms + RESTART_MAX_MS);
        if (now_ms < e->until_ms) continue;
        entry_release(h, e);
        has_ended = true;
    }
    return has_ended;
}

bool image_holds_release(struct image_holds *h) {
    for (size_t i = 0; i < entry_count(h); i++)
        entries_begin(h)[i].unused_ms = 0; /* or the next scan would hold it again */
    return image_holds_expire(h, false, UINT64_MAX);
}

void image_holds_done(struct image_holds *h) {
    if (!h->is_open) return;
    (void)close(h->locks_fd);
    buf_done(&h->list);
    *h = (struct image_holds){0};
}
