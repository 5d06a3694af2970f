/* SPDX-License-Identifier: Apache-2.0
 * The slow work on volumes, done on the loop's thread pool: measuring them, and deleting discarded directories. */
#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/disk_usage.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/disk/replica_place.h"
#include "agent/volumes/volumes_private.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/files/tree.h"

#define MEASURE_MS      3000 /* between two measurements of a volume, at least */
#define SLICE_US        100000
#define SLICE_MAX_US    1000000 /* A longer one was stopped, and must not put off the next for hours. */
#define PAUSE_FACTOR    25      /* measuring pauses so many times as long as it has worked */
#define DELETE_AGAIN_MS 60000
#define FREEING_MS      100 /* without more free space, after which a deletion counts as complete */
#define GROWTH_DECAY    16  /* Each measurement forgets this part of the growth. */

struct background {
    struct volumes *owner;
    atomic_bool closing;

    uv_work_t measuring;
    bool measures;
    struct volume *volume; /* whose walk is under way; it has a reference */
    struct directory_identity directory;
    struct disk_walk *walk;
    bool whole;
    uint64_t slice_began_us, slice_us;
    uint64_t pause_until_us;

    uv_work_t emptying;
    bool empties;
    uint64_t empty_ms; /* not before */
    struct err delete_error;
};

/* ---- measuring ---- */

static bool slice_continues(void *ctx) {
    const struct background *c = ctx;
    return !atomic_load(&c->closing) && clock_mono_us() - c->slice_began_us < SLICE_US;
}

static void slice_measure(uv_work_t *work) {
    struct background *c = work->data;
    c->slice_began_us = clock_mono_us();
    c->whole = disk_walk_run(c->walk, slice_continues, c);
    c->slice_us = clock_mono_us() - c->slice_began_us;
    if (c->slice_us > SLICE_MAX_US) c->slice_us = SLICE_MAX_US;
}

static void walk_end(struct background *c) {
    if (!c->walk) return;
    disk_walk_free(c->walk);
    c->walk = NULL;
    c->volume->refs--;
}

/* A change of less than a hundredth is not worth a report. */
static void size_take(struct volume *volume, uint64_t bytes) {
    uint64_t change = bytes > volume->bytes ? bytes - volume->bytes : volume->bytes - bytes;
    const bool is_news = !volume->measured || change > volume->bytes / 100;
    volume->has_grown = bytes > volume->bytes;
    volume->growth -= volume->growth / GROWTH_DECAY;
    if (is_news && bytes > volume->bytes && volume->writers) volume->growth += change;
    if (is_news && bytes < volume->bytes) volume->growth -= MIN(volume->growth, change);
    if (is_news) volume->bytes = bytes;
    volume->measured = true;
    volume->measure_ms = clock_mono_ms() + MEASURE_MS;
}

static void on_slice_done(uv_work_t *work, int status) {
    struct background *c = work->data;
    (void)status;
    c->measures = false;
    uint64_t earliest = clock_mono_us() - 1000000; /* A second of pause may be saved up, for many small volumes. */
    c->pause_until_us = (c->pause_until_us > earliest ? c->pause_until_us : earliest) + c->slice_us * PAUSE_FACTOR;
    if (!c->whole || atomic_load(&c->closing)) return;
    bool first = !c->volume->measured;
    if (directory_is(&c->volume->state.directory, &c->directory)) size_take(c->volume, disk_walk_bytes(c->walk));
    walk_end(c);
    background_run(c);
    if (first && !c->measures) volumes_report(c->owner);
}

static void walk_begin(struct background *c) {
    const struct volumes *v = c->owner;
    struct volume *due = NULL;
    uint64_t now = clock_mono_ms();
    for (size_t i = 0; i < v->n; i++) {
        struct volume *volume = v->table[i];
        if (volume_has_directory(&volume->state) && volume->measure_ms <= (due ? due->measure_ms : now)) due = volume;
    }
    if (!due) return;
    due->measure_ms = now + MEASURE_MS;
    c->walk = disk_walk_new(due->place.work_fd, due->place.directory, 0);
    if (!c->walk) return;
    c->volume = due;
    c->directory = due->state.directory;
    due->refs++;
}

static void measure(struct background *c) {
    if (c->measures || !c->owner->reporting || clock_mono_us() < c->pause_until_us) return;
    if (!c->walk) walk_begin(c);
    c->measures = c->walk && uv_queue_work(c->owner->options.loop, &c->measuring, slice_measure, on_slice_done) == 0;
}

static bool walk_continues(void *ctx) {
    return clock_mono_us() < *(const uint64_t *)ctx;
}

struct volume_size volume_size_now(const struct volume *volume, uint64_t limit_us) {
    struct disk_walk *walk = disk_walk_new(volume->place.work_fd, volume->place.directory, 0);
    uint64_t end_us = clock_mono_us() + limit_us;
    if (!walk) return (struct volume_size){.is_exact = true};
    const bool is_exact = disk_walk_run(walk, walk_continues, &end_us);
    const uint64_t bytes = disk_walk_bytes(walk);
    disk_walk_free(walk);
    return (struct volume_size){is_exact || !volume->measured ? bytes : MAX(bytes, volume->bytes), is_exact};
}

/* ---- deleting ---- */

static bool is_discarded(const char *name) {
    return strncmp(name, VOLUME_DISCARDED, strlen(VOLUME_DISCARDED)) == 0 && name[strlen(VOLUME_DISCARDED)];
}

static void parent_empty(struct background *c, int dir_fd, const char *parent) {
    DIR *dir = dir_list(dir_fd, parent);
    for (const struct dirent *e; dir && !atomic_load(&c->closing) && (e = readdir(dir)) != NULL;)
        if (is_discarded(e->d_name) && unlinkat(dirfd(dir), e->d_name, 0) != 0 &&
            tree_remove(dirfd(dir), e->d_name, &c->delete_error) != 0)
            (void)err_wrap(&c->delete_error, "%s", parent);
    if (dir) (void)closedir(dir);
}

/* XFS frees the blocks of deleted files in the background, and Btrfs at its next commit. Until the free space shows
 * that, a shortage seems to last, and would evict one restore point after the other. */
static void freed_space_await(const struct background *c, int work_fd) {
    struct statfs disk;
    if (fstatfs(work_fd, &disk) != 0 || disk.f_type == EXT4_SUPER_MAGIC || disk.f_type == TMPFS_MAGIC) return;
    if (disk.f_type == BTRFS_SUPER_MAGIC) (void)CRASH_POINT("deletion sync", syncfs(work_fd));
    struct disk_room before, now = disk_room_of(work_fd);
    do {
        before = now;
        (void)poll(NULL, 0, FREEING_MS);
        now = disk_room_of(work_fd);
    } while (disk_room_is_more(now, before) && !atomic_load(&c->closing));
}

static void discarded_delete(uv_work_t *work) {
    struct background *c = work->data;
    DIR *dir = dir_list(c->owner->options.store->work_fd, VOLUMES_DIRECTORY);
    c->delete_error.code = 0;
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;)
        if (e->d_name[0] != '.') parent_empty(c, dirfd(dir), e->d_name);
    if (dir) (void)closedir(dir);
    parent_empty(c, c->owner->options.store->work_fd, REPLICAS_DIRECTORY);
    freed_space_await(c, c->owner->options.store->work_fd);
}

static void on_emptied(uv_work_t *work, int status) {
    struct background *c = work->data;
    (void)status;
    c->empties = false;
    if (!c->delete_error.code) {
        background_run(c);
        return;
    }
    log_event(LOG_WARN, "volume_not_deleted", "%s", c->delete_error.text);
    c->empty_ms = clock_mono_ms() + DELETE_AGAIN_MS;
}

void background_run(struct background *c) {
    if (atomic_load(&c->closing)) return;
    measure(c);
    if (!c->owner->deletion_waits || c->empties || clock_mono_ms() < c->empty_ms) return;
    c->owner->deletion_waits = false;
    c->empties = uv_queue_work(c->owner->options.loop, &c->emptying, discarded_delete, on_emptied) == 0;
}

void background_delete_now(struct background *c) {
    c->empty_ms = 0;
    background_run(c);
}

bool background_is_deleting(const struct background *c) {
    return c->empties || (c->owner->deletion_waits && clock_mono_ms() >= c->empty_ms);
}

struct background *background_new(struct volumes *v) {
    struct background *c = calloc(1, sizeof *c);
    if (!c) return NULL;
    c->owner = v;
    c->measuring.data = c->emptying.data = c;
    return c;
}

void background_close(struct background *c) {
    atomic_store(&c->closing, true);
}

void background_free(struct background *c) {
    walk_end(c);
    free(c);
}
