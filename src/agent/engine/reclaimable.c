/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/engine/reclaimable.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/crash_point.h"
#include "agent/common/disk_usage.h"
#include "agent/common/preparer.h"
#include "agent/host/shim_image.h"
#include "base/array.h"
#include "agent/lifecycle/local_restart.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/text_file.h"

#define RECENT_S        600
#define LARGE_BYTES     (1u << 20)
#define LARGE_INODES    100
#define SHRINK_BYTES    (4u << 20) /* at least, so that small files do not take a process each */
#define SHRINK_FAILURES 3          /* in a row, after which the caches count as empty for SHRINK_PAUSE_MS */
#define SHRINK_PAUSE_MS 10000

struct amount {
    uint64_t bytes, inodes;
};

struct measured_sandbox {
    char *path;
    struct amount size;
};

struct reclaimable {
    struct reclaimable_options options;
    int work_fd;
    atomic_bool closing;
    uv_process_t shrinker;
    bool shrinking;
    unsigned shrink_failures;
    uint64_t shrink_paused_until_ms;
    uv_work_t work;
    bool measuring; /* while true, the worker thread owns the fields below */
    struct measured_sandbox *sandboxes;
    size_t sandbox_count;
    struct image_needs needs;
    struct image_holds holds;
    uint64_t idle_bytes, recent_bytes; /* of the cache entries that nobody has locked */
};

static void free_if_closed(struct reclaimable *r) {
    if (!r->closing || r->shrinking || r->measuring) return;
    image_holds_done(&r->holds);
    free(r);
}

bool reclaimable_hold_images(struct reclaimable *r, struct image_needs needs) {
    CHECK(!r->measuring);
    bool begins = needs.of_copies && !r->needs.of_copies;
    r->needs = needs;
    return image_holds_expire(&r->holds, needs.is_full, clock_mono_ms()) || begins;
}

bool reclaimable_release_images(struct reclaimable *r) {
    CHECK(!r->measuring);
    return image_holds_release(&r->holds);
}

/* ---- measuring ---- */

static bool is_open(void *ctx) {
    const struct reclaimable *r = ctx;
    return !r->closing;
}

static struct amount tree_measure(struct reclaimable *r, int dir_fd, const char *path) {
    struct disk_walk *walk = disk_walk_new(dir_fd, path, UINT64_MAX);
    struct amount size = {.inodes = 1};
    if (walk && disk_walk_run(walk, is_open, r))
        size = (struct amount){disk_walk_bytes(walk), disk_walk_entries(walk) + 1};
    disk_walk_free(walk);
    return size;
}

/* An unlocked directory without a recorded size is what an interrupted pull has left. */
static void entry_measure(struct reclaimable *r, int dir_fd, int locks_fd, const char *name) {
    struct flock lock = cache_lock_range(name, F_WRLCK);
    char path[NAME_MAX + sizeof "/size"], size[24] = "";
    struct stat st;
    if (*name == '.' || fstatat(dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISDIR(st.st_mode)) return;
    if (fcntl(locks_fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK) return;
    (void)snprintf(path, sizeof path, "%s/size", name);
    (void)text_file_read(dir_fd, path, size, sizeof size);
    uint64_t bytes = *size ? strtoull(size, NULL, 10) : tree_measure(r, dir_fd, name).bytes;
    if (!bytes) bytes = 1; /* It still has inodes. */
    if (st.st_mtime + RECENT_S > time(NULL))
        r->recent_bytes += bytes;
    else
        r->idle_bytes += bytes;
}

static void cache_measure(struct reclaimable *r, int locks_fd, const char *name) {
    char path[32];
    (void)snprintf(path, sizeof path, CACHE_DIRECTORY "/%s", name);
    int fd = openat(r->work_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0) (void)close(fd);
    if (!dir) return;
    for (const struct dirent *entry; (entry = readdir(dir));)
        entry_measure(r, fd, locks_fd, entry->d_name);
    (void)closedir(dir);
}

static void on_measure(uv_work_t *work) {
    static const char *const names[] = {CACHE_NAMES};
    struct reclaimable *r = work->data;
    image_holds_scan(&r->holds, r->work_fd, r->needs, clock_mono_ms());
    for (size_t i = 0; i < r->sandbox_count && is_open(r); i++)
        r->sandboxes[i].size = tree_measure(r, r->work_fd, r->sandboxes[i].path);
    r->idle_bytes = r->recent_bytes = 0;
    int locks_fd = openat(r->work_fd, CACHE_DIRECTORY "/" CACHE_LOCKS, O_RDONLY | O_CLOEXEC);
    if (locks_fd < 0) return;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        cache_measure(r, locks_fd, names[i]);
    (void)close(locks_fd);
}

static uint64_t surplus_bytes(const struct reclaimable *r) {
    return r->options.surplus.bytes ? r->options.surplus.bytes(r->options.surplus.ctx) : 0;
}

static uint64_t points_bytes(const struct reclaimable *r, const struct point_demand *demand) {
    const struct point_evictor *points = &r->options.points;
    return demand && points->volumes ? points->bytes(points->volumes, demand) : 0;
}

bool reclaimable_has_points(const struct reclaimable *r, uint64_t bytes) {
    return points_bytes(r, &(struct point_demand){.emergency = true}) > bytes;
}

void reclaimable_recount(struct reclaimable *r) {
    struct store *store = r->options.store;
    store->reclaimable_bytes = store->cached_bytes + points_bytes(r, &(struct point_demand){.emergency = true});
}

static void sizes_store(struct reclaimable *r) {
    uint64_t total = r->idle_bytes + r->recent_bytes + surplus_bytes(r);
    for (struct kept *k = NULL; (k = kept_next(r->options.tasks, k));) {
        if (k->measure_slot) {
            k->bytes = r->sandboxes[k->measure_slot - 1].size.bytes;
            k->inodes = r->sandboxes[k->measure_slot - 1].size.inodes;
            k->measure_slot = 0;
        }
        total += k->bytes;
    }
    r->options.store->cached_bytes = total;
    reclaimable_recount(r);
}

static void on_measured(uv_work_t *work, int status) {
    struct reclaimable *r = work->data;
    (void)status;
    if (!r->closing) sizes_store(r);
    while (r->sandbox_count)
        free(r->sandboxes[--r->sandbox_count].path);
    free(r->sandboxes);
    r->measuring = false;
    free_if_closed(r);
}

/* The sandbox of an ended task does not change, so it is measured once. */
void reclaimable_measure(struct reclaimable *r, bool complete) {
    CHECK(!reclaimable_is_busy(r));
    r->sandboxes = calloc(kept_count(r->options.tasks) + 1, sizeof *r->sandboxes);
    for (struct kept *k = NULL; r->sandboxes && (k = kept_next(r->options.tasks, k));) {
        if (k->inodes || (k->spare && !complete)) continue;
        r->sandboxes[r->sandbox_count].path = strdup(k->path);
        if (r->sandboxes[r->sandbox_count].path) k->measure_slot = ++r->sandbox_count;
    }
    r->work.data = r;
    r->measuring = true;
    CHECK(uv_queue_work(r->options.loop, &r->work, on_measure, on_measured) == 0);
}

/* ---- deleting cache entries ---- */

static void on_shrinker_closed(uv_handle_t *handle) {
    struct reclaimable *r = handle->data;
    r->shrinking = false;
    free_if_closed(r);
}

static void shrinker_end(struct reclaimable *r, bool deleted) {
    r->shrink_failures = deleted ? 0 : r->shrink_failures + 1;
    if (r->shrink_failures >= SHRINK_FAILURES) r->shrink_paused_until_ms = clock_mono_ms() + SHRINK_PAUSE_MS;
    if (deleted) log_event(LOG_INFO, "cache_shrunk", "removing the oldest unused images or files to free disk space");
    uv_close((uv_handle_t *)&r->shrinker, on_shrinker_closed);
}

static void on_shrinker_exited(uv_process_t *process, int64_t status, int signal) {
    shrinker_end(process->data, status == 0 && signal == 0);
}

/* Deleting an image takes seconds, so the preparer does it. `available` keeps it within one class of entries. */
static bool caches_delete(struct reclaimable *r, uint64_t bytes, uint64_t available) {
    char program[32], amount[24], directory[PATH_MAX + sizeof CACHE_DIRECTORY];
    char *argv[] = {(char[]){"conclave-prepare"}, (char[]){"shrink"}, amount, NULL};
    char *env[] = {crash_point_variable(), NULL};
    if (!available) return false;
    if (bytes < SHRINK_BYTES) bytes = SHRINK_BYTES;
    int fd = preparer_image_open();
    (void)snprintf(amount, sizeof amount, "%" PRIu64, bytes < available ? bytes : available);
    (void)snprintf(program, sizeof program, "/proc/self/fd/%d", fd);
    (void)snprintf(directory, sizeof directory, "%.4000s/" CACHE_DIRECTORY, r->options.store->work);
    const uv_process_options_t options = {
        .exit_cb = on_shrinker_exited, .file = program, .args = argv, .env = env, .cwd = directory};
    int rc = CRASH_POINT("shrink", uv_spawn(r->options.loop, &r->shrinker, &options));
    r->shrinker.data = r;
    r->shrinking = true;
    if (fd >= 0) (void)close(fd);
    if (rc) shrinker_end(r, false);
    return true;
}

/* ---- deleting sandboxes ---- */

static bool covers(struct amount amount, const struct shortfall *s) {
    return amount.bytes >= s->bytes && amount.inodes >= s->inodes;
}

static bool is_eligible(const struct kept *k, const struct shortfall *s, uint64_t wall_ms) {
    uint64_t age_ms = wall_ms > k->ended_wall_ms ? wall_ms - k->ended_wall_ms : 0;
    return !s->only_caches && k->inodes && age_ms >= s->sandbox_age_ms;
}

static struct amount sandboxes_total(const struct reclaimable *r, const struct shortfall *s) {
    struct amount total = {0};
    uint64_t wall_ms = clock_wall_ms();
    for (const struct kept *k = NULL; (k = kept_next(r->options.tasks, k));) {
        if (!is_eligible(k, s, wall_ms)) continue;
        total.bytes += k->bytes;
        total.inodes += k->inodes;
    }
    return total;
}

static bool sandboxes_delete(struct reclaimable *r, const struct shortfall *s, bool only_large) {
    struct amount freed = {0};
    uint64_t wall_ms = clock_wall_ms();
    size_t count = 0;
    for (struct kept *k = kept_oldest(r->options.tasks), *next; k && !covers(freed, s); k = next) {
        const struct amount size = {k->bytes, k->inodes};
        bool large = (s->bytes && size.bytes >= LARGE_BYTES) || (s->inodes && size.inodes >= LARGE_INODES);
        next = kept_next(r->options.tasks, k);
        if (!is_eligible(k, s, wall_ms) || (only_large && !large)) continue;
        if (!retention_evict(r->options.retention, k)) break;
        freed.bytes += size.bytes;
        freed.inodes += size.inodes;
        count++;
    }
    if (!count) return false;
    log_event(LOG_INFO, "sandboxes_evicted", "count=%zu bytes=%" PRIu64 " inodes=%" PRIu64, count, freed.bytes,
              freed.inodes);
    retention_sweep(r->options.retention, r->options.room);
    return true;
}

/* Without a leader, an image that is deleted now may be impossible to pull again. */
static bool restart_needs_images(const struct reclaimable *r) {
    for (const struct instance *task = NULL; (task = task_table_next(r->options.tasks, task));)
        if (local_restart_needs_image(task)) return true;
    return false;
}

bool reclaimable_delete(struct reclaimable *r, const struct shortfall *s) {
    CHECK(!reclaimable_is_busy(r) && (s->bytes || s->inodes));
    bool caches = !s->spare_caches && clock_mono_ms() >= r->shrink_paused_until_ms && !restart_needs_images(r);
    uint64_t idle = caches ? r->idle_bytes : 0, recent = caches ? r->recent_bytes : 0;
    uint64_t surplus = s->only_caches ? 0 : surplus_bytes(r);
    const struct amount sandboxes = sandboxes_total(r, s);
    uint64_t points = s->only_caches ? 0 : points_bytes(r, s->points);
    if (!s->partial && surplus + idle + recent + sandboxes.bytes + points < s->bytes) return false;
    if (surplus) {
        r->options.surplus.release(r->options.surplus.ctx);
        return true;
    }
    if (caches_delete(r, s->bytes, idle) || sandboxes_delete(r, s, true) || caches_delete(r, s->bytes, recent))
        return true;
    if (covers(sandboxes, s) && sandboxes_delete(r, s, false)) return true;
    /* A user's data is not deleted for a gain that would make no difference. */
    bool helps = points + sandboxes.bytes >= s->bytes || points >= LARGE_BYTES;
    if (!points || !helps) return false;
    struct point_demand demand = *s->points;
    demand.bytes = s->bytes;
    return r->options.points.evict(r->options.points.volumes, &demand);
}

bool reclaimable_is_busy(const struct reclaimable *r) {
    const struct point_evictor *points = &r->options.points;
    if (points->volumes && points->is_busy(points->volumes)) return true;
    return r->measuring || r->shrinking || retention_is_evicting(r->options.retention);
}

struct reclaimable *reclaimable_new(const struct reclaimable_options *options) {
    struct reclaimable *r = calloc(1, sizeof *r);
    if (!r) return NULL;
    r->options = *options;
    r->work_fd = options->store->work_fd;
    return r;
}

void reclaimable_close(struct reclaimable *r) {
    r->closing = true;
    if (r->shrinking && !uv_is_closing((uv_handle_t *)&r->shrinker))
        uv_close((uv_handle_t *)&r->shrinker, on_shrinker_closed);
    free_if_closed(r);
}
