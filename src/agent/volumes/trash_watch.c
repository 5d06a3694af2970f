/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/trash_watch.h"

#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/disk_room.h"
#include "agent/store/task_dir.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/point_space.h"
#include "agent/volumes/writers.h"
#include "base/clock.h"

#define FASTEST_WRITE (4u << 20) /* bytes per millisecond */
#define GLANCE_US     2000
#define LOOK_MIN_MS   5
#define LOOKAHEAD_MS  2000 /* for a deletion to overtake the writer */
#define FREEZE_MS     250
#define LEAD_BYTES    (256u << 20)
#define OUTPUT_BYTES  8192 /* at the end of each stream */

struct trash_watch {
    struct volumes *owner;
    uv_timer_t timer;
    uint64_t sampled_ms, sampled_bytes; /* the free space at the last look */
};

/* ---- a writer's output ---- */

/* The task owns the sandbox, and may have replaced the file with a link or a FIFO. */
static bool stream_reports_full_disk(int sandbox_fd, const char *name) {
    char text[OUTPUT_BYTES + 1];
    struct stat st;
    int fd = openat(sandbox_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    ssize_t len = 0;
    if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode))
        len = pread(fd, text, OUTPUT_BYTES, st.st_size - MIN(st.st_size, OUTPUT_BYTES));
    dir_close(fd);
    if (len <= 0) return false;
    for (char *at = text; (at = memchr(at, '\0', (size_t)(text + len - at))) != NULL;)
        *at = ' ';
    text[len] = '\0';
    return strcasestr(text, "no space left on device") || strstr(text, "ENOSPC") || strstr(text, "disk is full");
}

static void output_check(struct volume *volume, const struct instance *writer) {
    char path[TASK_PATH_MAX];
    struct stored_point *point = writer->path ? crowding_predecessor(volume) : NULL;
    if (!point) return;
    task_dir_sandbox(writer->path, writer->key.task_id, path);
    int fd = dir_open(volume->place.work_fd, path);
    if (fd >= 0 && (stream_reports_full_disk(fd, "stderr") || stream_reports_full_disk(fd, "stdout")))
        (void)point_evict(volume->owner, point);
    dir_close(fd);
}

/* ---- growth ---- */

/* Snapshots, restores and mirrors have checked their space beforehand, and must never cost the trash. */
static bool is_copying(const struct volumes *v) {
    if (!queue_empty(&v->points->restores) || v->points->fetches_mirror) return true;
    for (size_t i = 0; i < v->n; i++)
        if (v->table[i]->capturing) return true;
    return false;
}

/* A writer can be faster than the deletion, so it is frozen until that has a lead. The loop blocks meanwhile, which
 * keeps snapshots away from the freezer. */
static void predecessor_evict(struct volume *volume, struct stored_point *point, uint64_t free_bytes, bool is_urgent) {
    const uint64_t wanted = free_bytes + MIN(point->metadata->own_bytes / 2, LEAD_BYTES);
    const uint64_t end_ms = clock_mono_ms() + FREEZE_MS;
    const bool freezes = is_urgent && point_may_be_evicted(volume->owner, point);
    struct brief_pause *pause = freezes ? writers_pause(volume, FREEZE_MS) : NULL;
    const bool is_deleting = point_evict(volume->owner, point);
    while (pause && is_deleting && disk_room_of(volume->place.work_fd).bytes < wanted && clock_mono_ms() < end_ms)
        (void)poll(NULL, 0, 1);
    writers_resume(pause);
}

/* The volume itself must be growing, and have taken half of the space. If it would fit at its predecessor's size, it
 * probably ends there. */
static bool grows_into(const struct volume *volume, const struct stored_point *point, struct disk_room room) {
    const uint64_t bytes = volume_size_now(volume, GLANCE_US).bytes, final_bytes = point->metadata->own_bytes;
    const bool still_grows = volume->growth > room.bytes && (volume->has_grown || bytes > volume->bytes);
    const bool is_growing = bytes > volume->bytes + volume->bytes / 100 || still_grows;
    const bool would_fit = bytes <= final_bytes && final_bytes + room.reserve <= bytes + room.bytes;
    return is_growing && bytes >= room.bytes && !would_fit;
}

static void on_timer(uv_timer_t *timer);

static void look(struct trash_watch *w, bool reads_output) {
    const struct volumes *v = w->owner;
    const struct disk_room room = disk_room_of(v->options.store->work_fd);
    const uint64_t now_ms = clock_mono_ms(), written = w->sampled_bytes - MIN(w->sampled_bytes, room.bytes);
    const uint64_t expected = written / MAX(now_ms - w->sampled_ms, 1) * LOOKAHEAD_MS;
    const bool is_filling = written && !is_copying(v) && room.bytes < 2 * room.reserve + expected;
    bool is_watched = false;
    w->sampled_ms = now_ms;
    w->sampled_bytes = is_copying(v) ? 0 : room.bytes;
    for (size_t i = 0; i < v->n; i++) {
        struct volume *volume = v->table[i];
        struct stored_point *point = volume->writers ? crowding_predecessor(volume) : NULL;
        if (!point) continue;
        is_watched = true;
        if (is_filling && grows_into(volume, point, room))
            predecessor_evict(volume, point, room.bytes, room.bytes < expected);
        for (const struct instance *task = NULL; reads_output && (task = claims_next_writer(volume, task));)
            output_check(volume, task);
    }
    if (is_watched) (void)uv_timer_start(&w->timer, on_timer, MAX(room.bytes / 4 / FASTEST_WRITE, LOOK_MIN_MS), 0);
}

static void on_timer(uv_timer_t *timer) {
    look(timer->data, false);
}

void trash_watch_run(struct trash_watch *w) {
    if (!w->owner->closing) look(w, true);
}

void trash_watch_writer(struct volume *volume, const struct instance *writer) {
    if (volume->owner->closing || !crowding_predecessor(volume)) return;
    output_check(volume, writer);
    look(volume->owner->trash_watch, false);
}

struct trash_watch *trash_watch_new(struct volumes *v) {
    struct trash_watch *w = calloc(1, sizeof *w);
    if (!w) return NULL;
    w->owner = v;
    (void)uv_timer_init(v->options.loop, &w->timer);
    w->timer.data = w;
    return w;
}

static void on_closed(uv_handle_t *handle) {
    free(handle->data);
}

void trash_watch_close(struct trash_watch *w) {
    if (w) uv_close((uv_handle_t *)&w->timer, on_closed);
}
