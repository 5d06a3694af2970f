/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/disk_room.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/hash.h"
#include "base/text_file.h"

#define RESERVE_BYTES (256u << 20) /* a tenth of the disk if that is less */
#define SLACK_SHARE   8            /* of the reserve */
#define FLOOR_BYTES   (128u << 20) /* twice ROOM_DISK_FULL, where that alarm ends; `low` if that is less */
#define STEP_BYTES    (64u << 20)  /* the least that is asked for; the reserve if that is less */
#define STEP_INODES   1000
#define NEWS_BYTES    (256u << 10) /* less may come and go with a log */
#define NEWS_INODES   16
#define LOOK_MS       10
#define PATIENCE_MS   120000 /* without any more room; the agent may be away */

/* A request locks the byte at REQUESTS + its ID, and a rejection the byte at REJECTIONS + the same ID. From the highest
 * bit down, an ID consists of the size in KiB, a tag that tells equal requests apart, and the enum disk_need. */
#define REQUESTS   (UINT64_C(1) << 60)
#define REJECTIONS (2 * REQUESTS)
#define ROLES      (4 * REQUESTS) /* A request also locks the byte here + a hash of its ID and its role. */
#define PURPOSES   (5 * REQUESTS) /* The same for its purpose. */
#define SIZE_SHIFT 20
#define KIB_MAX    ((REQUESTS >> SIZE_SHIFT) - 1)

#define NOTICE_FILE ".notice"

static struct disk_requester own_requester;

struct disk_room disk_room_of(int disk_fd) {
    struct statvfs disk;
    if (fstatvfs(disk_fd, &disk) != 0 || disk.f_blocks == 0) return (struct disk_room){.bytes = UINT64_MAX / 4};
    uint64_t tenth = (uint64_t)disk.f_blocks * disk.f_frsize / 10;
    const uint64_t reserve = tenth < RESERVE_BYTES ? tenth : RESERVE_BYTES, low = reserve - reserve / SLACK_SHARE;
    return (struct disk_room){.bytes = (uint64_t)disk.f_bavail * disk.f_frsize,
                              .inodes = disk.f_favail,
                              .reserve = reserve,
                              .low = low,
                              .floor = low < FLOOR_BYTES ? low : FLOOR_BYTES,
                              .total_bytes = (uint64_t)disk.f_blocks * disk.f_frsize,
                              .total_inodes = disk.f_files,
                              .few_inodes = disk.f_files && (double)disk.f_favail / (double)disk.f_files <
                                                                (double)disk.f_bavail / (double)disk.f_blocks};
}

/* Returns the directory, open for locks, after this command of fcntl; or -1. */
static int lock_try(int cache_fd, int command, struct flock *range) {
    int fd = openat(cache_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fcntl(fd, command, range) == 0) return fd;
    (void)close(fd);
    return -1;
}

int disk_signal_give(int cache_fd, enum disk_signal signal) {
    return lock_try(cache_fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK, .l_start = signal, .l_len = 1});
}

bool disk_signal_stands(int cache_fd, enum disk_signal signal) {
    struct flock range = {.l_type = F_WRLCK, .l_start = signal, .l_len = 1};
    int fd = lock_try(cache_fd, F_OFD_GETLK, &range);
    if (fd >= 0) (void)close(fd);
    return fd >= 0 && range.l_type != F_UNLCK;
}

bool disk_room_is_more(struct disk_room now, struct disk_room before) {
    return now.bytes > before.bytes + NEWS_BYTES || now.inodes > before.inodes + NEWS_INODES;
}

bool disk_is_same(int a_fd, int b_fd) {
    struct stat a, b;
    return fstat(a_fd, &a) == 0 && fstat(b_fd, &b) == 0 && a.st_dev == b.st_dev;
}

/* ---- requests with a size ---- */

static struct flock range_of(short type, uint64_t start, uint64_t len) {
    return (struct flock){.l_type = type, .l_start = (off_t)start, .l_len = (off_t)len};
}

bool disk_request_open(int cache_fd, uint64_t bytes, enum disk_need need, struct disk_request *ret) {
    uint64_t kib = bytes / 1024 < KIB_MAX ? (bytes + 1023) / 1024 : KIB_MAX;
    uint64_t tag = clock_mono_us() % (1u << (SIZE_SHIFT - 1));
    ret->id = kib << SIZE_SHIFT | tag << 1 | need;
    struct flock range = range_of(F_RDLCK, REQUESTS + ret->id, 1);
    ret->fd = lock_try(cache_fd, F_OFD_SETLK, &range);
    return ret->fd >= 0;
}

bool disk_request_is_rejected(const struct disk_request *request) {
    struct flock range = range_of(F_WRLCK, REJECTIONS + request->id, 1);
    return fcntl(request->fd, F_OFD_GETLK, &range) != 0 || range.l_type != F_UNLCK;
}

/* The kernel reports an arbitrary lock in a range, so the range is narrowed until the lowest lock remains. */
static uint64_t lowest_lock(int fd, uint64_t from, uint64_t end) {
    while (from < end) {
        struct flock range = range_of(F_WRLCK, from, end - from);
        if (fcntl(fd, F_OFD_GETLK, &range) != 0 || range.l_type == F_UNLCK || (uint64_t)range.l_start < from) break;
        end = (uint64_t)range.l_start;
    }
    return end;
}

size_t disk_requests_list(int fd, uint64_t *ret_ids, size_t max) {
    size_t count = 0;
    for (uint64_t at = REQUESTS; count < max && (at = lowest_lock(fd, at, REJECTIONS)) < REJECTIONS; at++)
        ret_ids[count++] = at - REQUESTS;
    return count;
}

uint64_t disk_request_bytes(uint64_t id) {
    return (id >> SIZE_SHIFT) * 1024;
}

enum disk_need disk_request_need(uint64_t id) {
    return id & 1 ? DISK_OPTIONAL : DISK_REQUIRED;
}

void disk_request_set_rejected(int fd, uint64_t id, bool rejected) {
    struct flock range = range_of(rejected ? F_RDLCK : F_UNLCK, REJECTIONS + id, 1);
    (void)fcntl(fd, F_OFD_SETLK, &range);
}

/* ---- requesters ---- */

static struct flock role_range(short type, uint64_t id, const char *role) {
    return range_of(type, ROLES + (hash64_of(role, strlen(role)) ^ id) % REQUESTS, 1);
}

static struct flock purpose_range(short type, uint64_t id, enum disk_purpose purpose) {
    const uint64_t key[] = {id, purpose};
    return range_of(type, PURPOSES + hash64_of(key, sizeof key) % REQUESTS, 1);
}

static bool range_is_locked(int fd, struct flock range) {
    return fcntl(fd, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
}

static void range_lock(int fd, struct flock range) {
    (void)fcntl(fd, F_OFD_SETLK, &range);
}

void disk_request_set_requester(const struct disk_request *request, struct disk_requester requester) {
    if (requester.role) range_lock(request->fd, role_range(F_RDLCK, request->id, requester.role));
    range_lock(request->fd, purpose_range(F_RDLCK, request->id, requester.purpose));
}

bool disk_request_has_role(int fd, uint64_t id, const char *role) {
    return range_is_locked(fd, role_range(F_WRLCK, id, role));
}

enum disk_purpose disk_request_purpose(int fd, uint64_t id) {
    for (enum disk_purpose purpose = DISK_FOR_OTHER; purpose <= DISK_FOR_TASK; purpose++)
        if (range_is_locked(fd, purpose_range(F_WRLCK, id, purpose))) return purpose;
    return DISK_FOR_OTHER;
}

void disk_requester_set(struct disk_requester requester) {
    own_requester = requester;
}

bool disk_notice_set(int cache_fd, const char *text) {
    if (!*text) return unlinkat(cache_fd, NOTICE_FILE, 0) == 0 || errno == ENOENT;
    return file_replace(cache_fd, NOTICE_FILE, text, strlen(text), false, NULL) == 0;
}

const char *disk_notice_get(int cache_fd, char ret[DISK_NOTICE_BYTES]) {
    if (!text_file_read(cache_fd, NOTICE_FILE, ret, DISK_NOTICE_BYTES)) *ret = '\0';
    return ret;
}

/* ---- waiting ---- */

/* Waits without stating a size, and returns the space that is free in the end. A different device number can be a
 * subvolume of the cache's file system or a separate disk. In the second case deleting caches does not help, so the
 * wait ends after the first deletion that has no effect. */
static struct disk_room room_await(int cache_fd, int disk_fd, uint64_t bytes, uint64_t inodes) {
    struct disk_room now = disk_room_of(disk_fd), best = now;
    const struct disk_room before = now, cache_before = disk_room_of(cache_fd);
    bool separate = !disk_is_same(cache_fd, disk_fd);
    int wanted = now.bytes < bytes || now.inodes < inodes ? disk_signal_give(cache_fd, DISK_WANTED) : -1;
    if (wanted >= 0) disk_request_set_requester(&(struct disk_request){.fd = wanted}, own_requester);
    bool stale = disk_signal_stands(cache_fd, DISK_EXHAUSTED); /* It answers an earlier request. */
    uint64_t until_ms = clock_mono_ms() + PATIENCE_MS;
    for (bool last = wanted < 0; !last && (now.bytes < bytes || now.inodes < inodes); now = disk_room_of(disk_fd)) {
        if (disk_room_is_more(now, best)) best = now, until_ms = clock_mono_ms() + PATIENCE_MS;
        (void)poll(NULL, 0, LOOK_MS);
        bool exhausted = disk_signal_stands(cache_fd, DISK_EXHAUSTED);
        stale &= exhausted;
        last = (exhausted && !stale) || clock_mono_ms() > until_ms;
        last |= separate && disk_room_is_more(disk_room_of(cache_fd), cache_before) &&
                !disk_room_is_more(disk_room_of(disk_fd), before);
    }
    if (wanted >= 0) (void)close(wanted);
    return now;
}

bool disk_space_await(int cache_fd, int disk_fd, uint64_t bytes, enum disk_need need) {
    struct disk_room now = disk_room_of(disk_fd), best = now;
    struct disk_request request;
    if (now.bytes >= bytes) return true;
    if (need == DISK_OPTIONAL && bytes > now.total_bytes) return false;
    if (!disk_is_same(cache_fd, disk_fd))
        return need == DISK_REQUIRED && room_await(cache_fd, disk_fd, bytes, 0).bytes >= bytes;
    if (!disk_request_open(cache_fd, bytes, need, &request)) return false;
    disk_request_set_requester(&request, own_requester);
    uint64_t until_ms = clock_mono_ms() + PATIENCE_MS;
    while (now.bytes < bytes && !disk_request_is_rejected(&request) && clock_mono_ms() < until_ms) {
        (void)poll(NULL, 0, LOOK_MS);
        now = disk_room_of(disk_fd);
        if (!disk_room_is_more(now, best)) continue;
        best = now;
        until_ms = clock_mono_ms() + PATIENCE_MS;
    }
    (void)close(request.fd);
    return now.bytes >= bytes;
}

bool disk_room_grow(int cache_fd, int disk_fd) {
    const struct disk_room before = disk_room_of(disk_fd);
    uint64_t step = before.reserve < STEP_BYTES ? before.reserve : STEP_BYTES;
    const struct disk_room now = before.few_inodes
                                     ? room_await(cache_fd, disk_fd, 0, 2 * before.inodes + STEP_INODES)
                                     : room_await(cache_fd, disk_fd, 2 * before.bytes + step + NEWS_BYTES, 0);
    return disk_room_is_more(now, before);
}

bool disk_room_lacked(const struct err *err) {
    /* Child processes such as skopeo report ENOSPC only as the system's message. */
    return err->cause == ERR_CAUSE_DISK_FULL || strcasestr(err->text, "no space left on device");
}
