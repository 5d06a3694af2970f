/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/point_eviction.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/point_rank.h"
#include "agent/volumes/point_space.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/snapshot_job.h"
#include "agent/volumes/unlinked_files.h"
#include "base/clock.h"
#include "base/log.h"

#define PROTECTION_MS (UINT64_C(24) * 3600 * 1000)
#define NAMED_MAX     2 /* in an error message, which has little room */
#define GLANCE_US     20000
#define REMEASURE_US  200000
#define GROWTH_MIN    (1u << 20)
#define FRESH_WEIGHT  8 /* of the growth since the last measurement, against earlier growth */
#define INODES_FULL   64
#define SPARE_SHARE   4 /* Spares take at most this part of the space that would be free without them. */

static bool ids_contain(const uint64_t *ids, size_t count, uint64_t id) {
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id) return true;
    return false;
}

/* A new snapshot is still in its snapshot order until the leader lists it as an upload. */
static bool awaits_upload(const struct points *p, const Conclave__Points__Point *m) {
    if (!p->orders || m->cause != CONCLAVE__POINTS__CAUSE__SCHEDULE) return false;
    for (size_t i = 0; i < p->orders->n_snapshots; i++)
        if (p->orders->snapshots[i]->job == m->job) return true;
    return ids_contain(p->orders->uploads, p->orders->n_uploads, m->id);
}

bool points_is_spare(const struct points *p, const Conclave__Points__Point *m) {
    return p->orders && ids_contain(p->orders->spares, p->orders->n_spares, m->id);
}

static bool has_successor(const struct points *p, const struct stored_point *point) {
    for (const struct stored_point *later = point; (later = points_neighbor(p, later, true)) != NULL;)
        if (later->metadata->cause == point->metadata->cause && !later->metadata->damaged) return true;
    return false;
}

static bool is_being_captured(const struct volumes *v, const Conclave__Points__Point *m) {
    for (const struct snapshot_job *job = v->snapshots; job; job = job->next)
        for (size_t i = 0; job->state == SNAPSHOT_RUNNING && i < job->count; i++) {
            const Conclave__PointLink__Target *target = job->items[i].order->volume;
            if (!strcmp(target->name, m->volume) && !strcmp(target->role, m->role)) return true;
        }
    return false;
}

/* Finds the role of the volume that has grown most recently. The background measurement misses a fast writer, so the
 * volumes that have a writer share `limit_us` for a new one. If a volume has too many files for that, it is blamed
 * unless another one has grown by more than the disk's reserve. */
static void growing_role_update(const struct volumes *v, uint64_t limit_us) {
    const uint64_t end_us = clock_mono_us() + limit_us;
    const uint64_t unknown_growth = limit_us ? disk_room_of(v->options.store->work_fd).reserve : 0;
    const char *role = "";
    uint64_t most = GROWTH_MIN;
    size_t left = 0;
    for (size_t i = 0; i < v->n; i++)
        left += v->table[i]->writers != 0;
    for (size_t i = 0; i < v->n; i++) {
        const struct volume *volume = v->table[i];
        uint64_t growth = volume->growth;
        if (limit_us && volume->writers) {
            const uint64_t share_us = (end_us - MIN(end_us, clock_mono_us())) / left--;
            const struct volume_size size = volume_size_now(volume, share_us);
            growth += unlinked_files_bytes(volume, share_us / 2);
            growth +=
                FRESH_WEIGHT * (size.bytes - MIN(size.bytes, volume->bytes) + (size.is_exact ? 0 : unknown_growth));
        }
        if (growth <= most) continue;
        most = growth;
        role = volume->role;
    }
    (void)snprintf(v->points->growing_role, sizeof v->points->growing_role, "%s", role);
}

/* Tasks that write do not ask for space, so their shortage is blamed on the role whose volume is growing. */
static bool causes(const struct volumes *v, const struct point_demand *demand, const char *role) {
    if (demand->emergency || demand->of_writes) return !strcmp(v->points->growing_role, role);
    return demand->is_of_role && demand->is_of_role(demand->ctx, role);
}

/* A point from the future is young, because a wrong clock must not expose it. */
static struct point_facts facts_of(const struct volumes *v, const struct stored_point *point,
                                   const struct point_demand *demand) {
    const Conclave__Points__Point *m = point->metadata;
    struct point_facts facts = {.is_young = MAX(m->wall_ms, m->stored_wall_ms) + PROTECTION_MS > clock_wall_ms(),
                                .is_of_role = causes(v, demand, m->role)};
    /* Without a leader, the agent would not learn that the other machine has lost the point. */
    const Conclave__PointLink__Orders *current = v->points->orders_current ? v->points->orders : NULL;
    facts.is_duplicate = current && ids_contain(current->duplicates, current->n_duplicates, m->id);
    facts.is_mirrored = current && ids_contain(current->mirrored, current->n_mirrored, m->id);
    if (m->kind != CONCLAVE__POINTS__KIND__SNAPSHOT) return facts;
    facts.is_manual = m->cause == CONCLAVE__POINTS__CAUSE__MANUAL;
    facts.is_scheduled = m->cause == CONCLAVE__POINTS__CAUSE__SCHEDULE;
    facts.is_deployment = m->cause == CONCLAVE__POINTS__CAUSE__DEPLOYMENT;
    facts.is_spare = points_is_spare(v->points, m);
    facts.awaits_upload = awaits_upload(v->points, m);
    facts.has_successor = !facts.is_spare && !facts.is_manual && has_successor(v->points, point);
    facts.is_being_captured = is_being_captured(v, m);
    facts.is_being_replaced = snapshots_replace(v, m);
    return facts;
}

/* Until a leader has sent orders, the agent does not know which points a restore needs. */
static bool is_evictable(const struct volumes *v, const struct stored_point *point, const struct point_demand *demand) {
    struct stored_point unmeasured = *point;
    unmeasured.pins -= point == v->points->measuring; /* A measurement can be stopped. */
    unmeasured.pins -= point->weak_pins;
    if (points_is_in_use(v, &unmeasured) || point_awaits_rescue(point)) return false;
    if (demand->emergency) return true;
    if (!v->points->orders && (!v->level || v->level >= POINTS_LEVEL)) return false;
    const struct point_facts facts = facts_of(v, point, demand);
    return point_yields_to(&facts, demand->purpose);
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

/* An upload or an export is about to read its snapshot here, and the undo of a replicated volume reuses its image. */
static bool is_movable(const struct stored_point *point, const struct point_facts *facts) {
    return !facts->awaits_upload && point->metadata->cause != CONCLAVE__POINTS__CAUSE__EXPORT && !point->is_image;
}

struct victim {
    struct stored_point *point; /* NULL: there is none */
    struct point_facts facts;
    size_t index; /* in the table */
};

/* Among equal points, the oldest goes first. */
static int victim_compare(const void *left, const void *right) {
    const struct victim *a = left, *b = right;
    const unsigned a_order = point_eviction_order(&a->facts), b_order = point_eviction_order(&b->facts);
    const uint64_t a_ms = a->point->metadata->wall_ms, b_ms = b->point->metadata->wall_ms;
    if (a_order != b_order) return a_order < b_order ? -1 : 1;
    if (a_ms != b_ms) return a_ms < b_ms ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

static struct victim victim_at(const struct volumes *v, size_t i, const struct point_demand *demand, bool work_disk) {
    struct stored_point *point = v->points->table[i];
    if (point->on_work_disk != work_disk || !is_evictable(v, point, demand)) return (struct victim){0};
    if (!work_disk && !is_on_full_disk(v, point)) return (struct victim){0};
    const struct point_facts facts = facts_of(v, point, demand);
    return (struct victim){!demand->moves || is_movable(point, &facts) ? point : NULL, facts, i};
}

static struct victim victim_find(const struct volumes *v, const struct point_demand *demand, bool work_disk) {
    struct victim first = {0};
    for (size_t i = 0; i < v->points->count; i++) {
        const struct victim victim = victim_at(v, i, demand, work_disk);
        if (victim.point && (!first.point || victim_compare(&victim, &first) < 0)) first = victim;
    }
    return first;
}

static bool is_only_copy(const struct victim *victim) {
    return victim->point && point_rank(&victim->facts) >= RANK_ONLY_COPY;
}

/* Of the only copies that a shortage would take in their order, the last is needed in any case, and may be enough. The
 * search ends with the points of the role that has caused the shortage. */
static struct stored_point *needed_victim_find(const struct volumes *v, const struct point_demand *demand) {
    const struct victim first = victim_find(v, demand, true);
    struct victim *all = is_only_copy(&first) ? calloc(v->points->count, sizeof *all) : NULL;
    struct stored_point *needed = first.point;
    size_t count = 0;
    uint64_t bytes = 0;
    if (!all) return needed;
    for (size_t i = 0; i < v->points->count; i++) {
        all[count] = victim_at(v, i, demand, true);
        count += all[count].point && all[count].facts.is_of_role == first.facts.is_of_role;
    }
    qsort(all, count, sizeof *all, victim_compare);
    for (size_t i = 0; i < count && bytes < demand->bytes; i++) {
        bytes += all[i].point->metadata->own_bytes;
        if (bytes >= demand->bytes) needed = all[i].point;
    }
    free(all);
    return needed;
}

/* A deletion that is already under way may free enough, so it finishes first. */
static bool victim_evict(struct volumes *v, struct stored_point *point) {
    struct points *p = v->points;
    if (!point || v->closing) return false;
    if (!background_is_deleting(v->background)) {
        uint64_t id = point->metadata->id;
        if (point == p->measuring) point_sizes_stop(v);
        senders_cut_mirrors(v, point);
        if (points_delete(v, point, NULL) != 0) return false;
        log_event(LOG_WARN, "point_evicted", "point=" POINT_NAME_FORMAT " deleted to free disk space", id);
        p->evicted[p->evicted_total++ % POINTS_EVICTED_MAX] = id;
        volumes_report(v);
    }
    background_delete_now(v->background);
    p->evicting = true;
    return true;
}

/* Whether the blame for the shortage decides which role loses an only copy. */
static bool blame_decides(const struct volumes *v, const struct point_demand *demand) {
    const struct points *p = v->points;
    const struct victim victim = victim_find(v, demand, true);
    if (background_is_deleting(v->background) || (victim.point && !is_only_copy(&victim))) return false;
    for (size_t i = 1; i < p->count; i++)
        if (strcmp(p->table[i]->metadata->role, p->table[0]->metadata->role) != 0) return true;
    return false;
}

static bool evict(struct volumes *v, const struct point_demand *demand) {
    if (demand->emergency || demand->of_writes) {
        growing_role_update(v, blame_decides(v, demand) ? REMEASURE_US : GLANCE_US);
        /* A temporary file may have gone meanwhile. Its volume would also escape the blame. */
        const struct disk_room room = disk_room_of(v->options.store->work_fd);
        if (demand->bytes && room.bytes >= room.low) return true;
    }
    return victim_evict(v, needed_victim_find(v, demand));
}

bool point_may_be_evicted(const struct volumes *v, const struct stored_point *point) {
    return is_evictable(v, point, &(struct point_demand){.emergency = true}) && !background_is_deleting(v->background);
}

bool point_evict(struct volumes *v, struct stored_point *point) {
    return point_may_be_evicted(v, point) && victim_evict(v, point);
}

/* Points of a lower rank go first, and make a move unnecessary for now. */
static uint64_t next_victim_find(const struct volumes *v) {
    const struct point_demand demand = {.emergency = true, .moves = true};
    const struct victim victim = victim_find(v, &demand, true);
    return is_only_copy(&victim) ? victim.point->metadata->id : 0;
}

static bool is_busy(struct volumes *v) {
    v->points->evicting = v->points->evicting && background_is_deleting(v->background);
    return v->points->evicting;
}

struct point_evictor point_evictor_of(struct volumes *v) {
    return (struct point_evictor){evictable_bytes, evict, is_busy, v};
}

/* The text has only IDs, because the users of other roles read it. The largest points are named. */
static void notice_write(const struct volumes *v, char ret[DISK_NOTICE_BYTES]) {
    const struct points *p = v->points;
    const Conclave__Points__Point *largest[NAMED_MAX] = {NULL};
    uint64_t bytes = 0;
    size_t count = 0;
    for (size_t i = 0; i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        if (points_is_spare(p, m)) continue;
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

/* A program that preallocates its files cannot wait for an eviction, so spares leave most of the space free. The sizes
 * are unknown while one is being measured, and the free space while files are being deleted. */
static void spares_trim(struct volumes *v) {
    const struct points *p = v->points;
    uint64_t bytes = 0;
    if (!p->orders || !p->orders->n_spares || p->measuring || background_is_deleting(v->background)) return;
    for (size_t i = 0; i < p->orders->n_spares; i++) {
        const struct stored_point *point = points_find(v, p->orders->spares[i]);
        if (point && point->on_work_disk) bytes += point->metadata->own_bytes;
    }
    if (bytes > (bytes + disk_room_of(v->options.store->work_fd).bytes) / SPARE_SHARE)
        (void)evict(v, &(struct point_demand){.purpose = DISK_FOR_OTHER});
}

void point_eviction_run(struct volumes *v) {
    char notice[DISK_NOTICE_BYTES] = "";
    point_rescues_run(v);
    growing_role_update(v, 0);
    (void)victim_evict(v, victim_find(v, &(struct point_demand){.emergency = true}, false).point);
    spares_trim(v);
    v->points->next_victim = point_space_for_mirrors(v) ? 0 : next_victim_find(v);
    notice_write(v, notice);
    uint64_t hash = hash64_of(notice, strlen(notice));
    if (hash == v->points->notice_hash) return;
    int cache_fd = openat(v->options.store->work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC);
    if (cache_fd >= 0 && disk_notice_set(cache_fd, notice)) v->points->notice_hash = hash;
    dir_close(cache_fd);
}
