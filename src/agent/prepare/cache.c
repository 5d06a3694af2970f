/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sha2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/crash_point.h"
#include "agent/common/disk_usage.h"
#include "agent/prepare/job.h"
#include "agent/common/preparer.h"
#include "agent/common/sealed.h"
#include "base/clock.h"
#include "base/text_file.h"
#include "base/files/tree.h"

#define TURN_NAME     "turn %u" /* It has a lock, and no entry. */
#define DISCARDED     "~"       /* follows the key in the name of a damaged entry, which keeps the lock of that key */
#define TURN_PAUSE_US 50000

struct entry {
    char *key;
    uint64_t bytes, used_ns;
    const struct cache *cache;
};

static bool lock(int fd, const char *name, short type, int command) {
    struct flock range = cache_lock_range(name, type);
    return fcntl(fd, command, &range) == 0;
}

static void unlock(int fd, const char *name) {
    (void)lock(fd, name, F_UNLCK, F_OFD_SETLK);
}

int cache_open(const char *name, int locks_fd, uint64_t bytes_max, struct cache *ret, struct err *err) {
    if (mkdirat(PREPARER_FD_CACHE, name, 0700) != 0 && errno != EEXIST)
        return err_sys(err, errno, "creating cache/%s", name);
    *ret = (struct cache){openat(PREPARER_FD_CACHE, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC), locks_fd, bytes_max};
    return ret->dir_fd < 0 ? err_sys(err, errno, "opening cache/%s", name) : 0;
}

const char *cache_key(const char *text) {
    char hex[SHA256_DIGEST_STRING_LENGTH];
    return text_of("n%.48s", SHA256Data((const uint8_t *)text, strlen(text), hex));
}

bool cache_use(const struct cache *c, const char *key) {
    if (lock(c->locks_fd, key, F_RDLCK, F_OFD_SETLKW) && utimensat(c->dir_fd, key, NULL, 0) == 0) return true;
    unlock(c->locks_fd, key);
    return false;
}

int cache_begin(const struct cache *c, const char *key, struct err *err) {
    const char *tmp = text_of("%s.tmp", key);
    if (!lock(c->locks_fd, tmp, F_WRLCK, F_OFD_SETLKW)) return err_sys(err, errno, "locking the cache");
    int rc = tree_remove(c->dir_fd, tmp, err);
    return rc || mkdirat(c->dir_fd, tmp, 0700) == 0 ? rc : err_sys(err, errno, "creating a cache entry");
}

int cache_turn_take(const struct cache *c, unsigned turns, unsigned *ret_turn, struct err *err) {
    char name[32];
    for (*ret_turn = 0;; *ret_turn = (*ret_turn + 1) % turns) {
        (void)snprintf(name, sizeof name, TURN_NAME, *ret_turn);
        if (lock(c->locks_fd, name, F_WRLCK, F_OFD_SETLK)) return 0;
        if (errno != EAGAIN && errno != EACCES) return err_sys(err, errno, "locking the cache");
        if (*ret_turn == turns - 1) (void)usleep(TURN_PAUSE_US);
    }
}

void cache_turn_end(const struct cache *c, unsigned turn) {
    unlock(c->locks_fd, text_of(TURN_NAME, turn));
}

static bool always(void *ctx) {
    (void)ctx;
    return true;
}

uint64_t cache_measure(const struct cache *c, const char *path) {
    struct disk_walk *walk = disk_walk_new(c->dir_fd, path, UINT64_MAX);
    uint64_t bytes = walk && disk_walk_run(walk, always, NULL) ? disk_walk_bytes(walk) : 0;
    disk_walk_free(walk);
    return bytes;
}

uint64_t cache_count_files(const struct cache *c, const char *path) {
    struct disk_walk *walk = disk_walk_new(c->dir_fd, path, UINT64_MAX);
    uint64_t count = walk && disk_walk_run(walk, always, NULL) ? disk_walk_entries(walk) : 0;
    disk_walk_free(walk);
    return count;
}

int cache_size_save(const struct cache *c, const char *path, bool sync, struct err *err) {
    const char *size = text_of("%" PRIu64 "\n", cache_measure(c, path));
    int fd = openat(c->dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_sys(err, errno, "opening the new cache entry");
    int rc = file_replace(fd, "size", size, strlen(size), sync, err);
    (void)close(fd);
    return rc;
}

int cache_commit(const struct cache *c, const char *path, const char *key, struct err *err) {
    if (!lock(c->locks_fd, key, F_RDLCK, F_OFD_SETLKW)) return err_sys(err, errno, "locking the cache");
    if (CRASH_POINT("cache entry", renameat(c->dir_fd, path, c->dir_fd, key)) == 0 || errno == ENOTEMPTY ||
        errno == EEXIST)
        return 0;
    return err_sys(err, errno, "adding an entry to the cache");
}

int cache_drop(const struct cache *c, const char *key, struct err *err) {
    const char *aside = text_of("%s.tmp/dropped", key);
    if (!lock(c->locks_fd, key, F_WRLCK, F_OFD_SETLKW)) return err_sys(err, errno, "locking the cache");
    int rc = CRASH_POINT("dropped entry", renameat(c->dir_fd, key, c->dir_fd, aside)) == 0 || errno == ENOENT
                 ? 0
                 : err_sys(err, errno, "removing a cache entry");
    unlock(c->locks_fd, key);
    return rc ? rc : tree_remove(c->dir_fd, aside, err);
}

/* The entry is checked under a lock, because another process may have replaced it with a good one. */
void cache_discard_if(const struct cache *c, const char *key,
                      bool (*is_damaged)(const struct cache *c, const char *key)) {
    const char *turn = text_of("discard %s", key), *aside = text_of("%s" DISCARDED "%" PRIu64, key, clock_wall_ms());
    if (lock(c->locks_fd, turn, F_WRLCK, F_OFD_SETLKW) && faccessat(c->dir_fd, key, F_OK, 0) == 0 && is_damaged(c, key))
        (void)CRASH_POINT("dropped entry", renameat(c->dir_fd, key, c->dir_fd, aside));
    unlock(c->locks_fd, turn);
}

void cache_end(const struct cache *c, const char *key) {
    const char *tmp = text_of("%s.tmp", key);
    (void)tree_remove(c->dir_fd, tmp, NULL);
    unlock(c->locks_fd, tmp);
}

/* The entry is renamed first, so that a half-removed one is never used. */
static bool evict(const struct cache *c, const char *key) {
    const char *tmp = text_of("%s.tmp", key);
    if (!lock(c->locks_fd, tmp, F_WRLCK, F_OFD_SETLK)) return false;
    const char *used_as = text_of("%.*s", (int)strcspn(key, DISCARDED), key);
    bool gone = lock(c->locks_fd, used_as, F_WRLCK, F_OFD_SETLK) &&
                CRASH_POINT("eviction", renameat(c->dir_fd, key, c->dir_fd, tmp)) == 0;
    unlock(c->locks_fd, used_as);
    cache_end(c, key);
    return gone;
}

/* Returns true for a complete entry. It removes abandoned entries and names that lead nowhere. */
static bool entry_look(const struct cache *c, char *name, struct entry *ret) {
    struct stat st;
    char size[24];
    if (*name == '.' || fstatat(c->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0) return false;
    if (S_ISLNK(st.st_mode)) {
        if (faccessat(c->dir_fd, name, F_OK, 0) != 0) (void)unlinkat(c->dir_fd, name, 0);
        return false;
    }
    if (!cache_name_is_entry(name)) {
        if (lock(c->locks_fd, name, F_WRLCK, F_OFD_SETLK)) cache_end(c, strsep(&name, "."));
        return false;
    }
    (void)text_file_read(c->dir_fd, text_of("%s/size", name), size, sizeof size);
    *ret = (struct entry){name, strtoull(size, NULL, 10),
                          (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec, c};
    return true;
}

static int by_use(const void *a, const void *b) {
    const struct entry *x = a, *y = b;
    return x->used_ns < y->used_ns ? -1 : x->used_ns > y->used_ns;
}

struct entries {
    struct entry *all;
    size_t n;
    uint64_t bytes;
};

static void entries_add(const struct cache *c, struct entries *to) {
    struct dirent **names;
    int count = scandirat(c->dir_fd, ".", &names, NULL, NULL);
    struct entry *more = count > 0 ? realloc(to->all, (to->n + (size_t)count) * sizeof *more) : NULL;
    if (!more) return;
    to->all = more;
    for (int i = 0; i < count; i++)
        if (entry_look(c, names[i]->d_name, &more[to->n])) to->bytes += more[to->n++].bytes;
}

/* Evicts the oldest until they had so many bytes, and frees the list. Returns whether it has evicted any. */
static bool entries_evict(struct entries *e, uint64_t bytes) {
    uint64_t gone = 0;
    bool any = false;
    if (e->n) qsort(e->all, e->n, sizeof *e->all, by_use);
    for (size_t i = 0; i < e->n && gone < bytes; i++)
        if (evict(e->all[i].cache, e->all[i].key)) gone += e->all[i].bytes, any = true;
    free(e->all);
    return any;
}

bool caches_shrink(const struct cache *caches, size_t count, uint64_t bytes) {
    struct entries e = {0};
    for (size_t i = 0; i < count; i++)
        entries_add(&caches[i], &e);
    return entries_evict(&e, bytes);
}

static void entries_trim(const struct cache *c) {
    struct entries e = {0};
    entries_add(c, &e);
    (void)entries_evict(&e, e.bytes > c->bytes_max ? e.bytes - c->bytes_max : 0);
}

void cache_trim(const struct cache *c) {
    struct cache other = *c; /* A second open file conflicts with the caller's own locks, as it must. */
    other.locks_fd = openat(PREPARER_FD_CACHE, CACHE_LOCKS, O_RDWR | O_CLOEXEC);
    if (other.locks_fd < 0) return;
    entries_trim(&other);
    (void)close(other.locks_fd);
}
