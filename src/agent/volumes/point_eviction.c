/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/point_eviction.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/points_private.h"
#include "base/clock.h"
#include "base/log.h"

#define PROTECTION_MS (UINT64_C(24) * 3600 * 1000)
#define NAMED_MAX     2 /* in an error message, which has little room */
#define INODES_FULL   64

/* A new snapshot is still in its snapshot order until the leader lists it as an upload. */
static bool awaits_upload(const struct points *p, const Conclave__Points__Point *m) {
    if (!p->orders || m->cause != CONCLAVE__POINTS__CAUSE__SCHEDULE) return false;
    for (size_t i = 0; i < p->orders->n_snapshots; i++)
        if (p->orders->snapshots[i]->job == m->job) return true;
    for (size_t i = 0; i < p->orders->n_uploads; i++)
        if (p->orders->uploads[i] == m->id) return true;
    return false;
}

static bool is_protected(const struct points *p, const struct stored_point *point) {
    const Conclave__Points__Point *m = point->metadata;
    if (m->wall_ms + PROTECTION_MS <= clock_wall_ms()) return false;
    if (m->kind != CONCLAVE__POINTS__KIND__SNAPSHOT || awaits_upload(p, m)) return true;
    if (m->cause != CONCLAVE__POINTS__CAUSE__DEPLOYMENT) return false;
    while ((point = points_neighbor(p, point, true)) != NULL)
        if (point->metadata->cause == CONCLAVE__POINTS__CAUSE__DEPLOYMENT) return false;
    return true;
}

/* Until a leader has sent orders, the agent does not know which points a restore needs. */
static bool is_evictable(const struct volumes *v, const struct stored_point *point, const struct point_demand *demand) {
    struct stored_point unmeasured = *point;
    unmeasured.pins -= point == v->points->measuring; /* A measurement can be stopped. */
    if (points_is_in_use(v, &unmeasured)) return false;
    if (demand->emergency) return true;
    if (!v->points->orders && (!v->level || v->level >= POINTS_LEVEL)) return false;
    if (!is_protected(v->points, point)) return true;
    return !awaits_upload(v->points, point->metadata) && demand->is_of_role &&
           demand->is_of_role(demand->ctx, point->metadata->role);
}

/* Files that a remaining snapshot shares with an evicted one are not freed. */
static uint64_t evictable_bytes(struct volumes *v, const struct point_demand *demand) {
    const struct points *p = v->points;
    uint64_t total = 0, shared = 0;
    for (size_t i = 0; i < p->count; i++) {
        const struct stored_point *point = p->table[i];
        const Conclave__Points__Point *m = point->metadata;
        if (!point->on_work_disk) continue;
        if (is_evictable(v, point, demand)) {
            total += m->own_bytes;
            continue;
        }
        const struct stored_point *previous = points_neighbor(p, point, false);
        if (previous && is_evictable(v, previous, demand)) shared += m->bytes - MIN(m->bytes, m->own_bytes);
    }
    return total - MIN(total, shared);
}

static bool is_on_full_disk(const struct volumes *v, const struct stored_point *point) {
    int fd = points_entry_open(v, point, NULL);
    const struct disk_room room = disk_room_of(fd);
    dir_close(fd);
    return room.bytes < room.floor || (room.total_inodes && room.inodes < INODES_FULL);
}

/* Unprotected points go first, whoever asks. */
static struct stored_point *victim_find(const struct volumes *v, const struct point_demand *demand, bool work_disk) {
    const struct points *p = v->points;
    struct stored_point *oldest[2] = {NULL, NULL}; /* unprotected, protected */
    for (size_t i = 0; i < p->count; i++) {
        struct stored_point *point = p->table[i];
        if (point->on_work_disk != work_disk || !is_evictable(v, point, demand)) continue;
        if (!work_disk && !is_on_full_disk(v, point)) continue;
        struct stored_point **slot = &oldest[is_protected(p, point)];
        if (!*slot || point->metadata->wall_ms < (*slot)->metadata->wall_ms) *slot = point;
    }
    return oldest[0] ? oldest[0] : oldest[1];
}

/* A deletion that is already under way may free enough, so it finishes first. */
static bool victim_evict(struct volumes *v, struct stored_point *point) {
    struct points *p = v->points;
    if (!point || v->closing) return false;
    if (!background_is_deleting(v->background)) {
        uint64_t id = point->metadata->id;
        if (point == p->measuring) point_sizes_stop(v);
        if (points_delete(v, point, NULL) != 0) return false;
        log_event(LOG_WARN, "point_evicted", "point=" POINT_NAME_FORMAT " deleted to free disk space", id);
        p->evicted[p->evicted_total++ % POINTS_EVICTED_MAX] = id;
        volumes_report(v);
    }
    background_delete_now(v->background);
    p->evicting = true;
    return true;
}

static bool evict(struct volumes *v, const struct point_demand *demand) {
    return victim_evict(v, victim_find(v, demand, true));
}

static bool is_busy(struct volumes *v) {
    v->points->evicting = v->points->evicting && background_is_deleting(v->background);
    return v->points->evicting;
}

struct point_evictor point_evictor_of(struct volumes *v) {
    return (struct point_evictor){evictable_bytes, evict, is_busy, v};
}

/* The text has only IDs, because the users of other roles read it. The largest points are named. */
static void notice_write(const struct points *p, char ret[DISK_NOTICE_BYTES]) {
    const Conclave__Points__Point *largest[NAMED_MAX] = {NULL};
    uint64_t bytes = 0;
    size_t count = 0;
    for (size_t i = 0; i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        if (!is_protected(p, p->table[i])) continue;
        bytes += m->own_bytes;
        count++;
        for (size_t k = 0; m && k < NAMED_MAX; k++) {
            const Conclave__Points__Point *other = largest[k];
            if (other && other->own_bytes >= m->own_bytes) continue;
            largest[k] = m;
            m = other;
        }
    }
    char second[24] = "";
    if (largest[1]) (void)snprintf(second, sizeof second, ", " POINT_NAME_FORMAT, largest[1]->id);
    if (!largest[0] || bytes >> 20 == 0) return;
    (void)snprintf(ret, DISK_NOTICE_BYTES,
                   "; protected restore points use %" PRIu64 " MB (" POINT_NAME_FORMAT
                   "%s%s): see `conclave volume history`",
                   bytes >> 20, largest[0]->id, second, count > NAMED_MAX ? ", ..." : "");
}

void point_eviction_run(struct volumes *v) {
    char notice[DISK_NOTICE_BYTES] = "";
    (void)victim_evict(v, victim_find(v, &(struct point_demand){.emergency = true}, false));
    notice_write(v->points, notice);
    uint64_t hash = hash64_of(notice, strlen(notice));
    if (hash == v->points->notice_hash) return;
    int cache_fd = openat(v->options.store->work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC);
    if (cache_fd >= 0 && disk_notice_set(cache_fd, notice)) v->points->notice_hash = hash;
    dir_close(cache_fd);
}
