/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/point_space.h"

#include <string.h>
#include <sys/param.h>

#include "agent/common/disk_room.h"
#include "agent/task/room.h"
#include "base/clock.h"

#define TIGHT_SHARE     10   /* The disk is tight when less than this part of it is free, or twice its reserve. */
#define NEWS_SHARE      8    /* A smaller change of the space is not worth a report. */
#define DECISION_MS     1500 /* for the leader to order a move */
#define MOVE_WAIT_MS    10000
#define LEAVING_MAX     256
#define RESCUE_ORDER_MS 10000   /* for the leader to learn of a removed volume, and to order its move */
#define RESCUE_IDLE_MS  30000   /* for the other machine to begin a transfer, or to store its result */
#define RESCUE_MAX_MS   3600000 /* because a transfer may fail again and again */

static uint64_t tight_bytes(struct disk_room room) {
    return MAX(2 * room.reserve, room.total_bytes / TIGHT_SHARE);
}

/* Caches are deleted on demand, so they count as free. */
static uint64_t available_bytes(const struct volumes *v, struct disk_room room) {
    return room.bytes + v->options.store->cached_bytes;
}

uint64_t point_space_for_mirrors(const struct volumes *v) {
    const struct disk_room room = disk_room_of(v->options.store->work_fd);
    const uint64_t available = available_bytes(v, room);
    return available - MIN(available, tight_bytes(room));
}

/* A moved point would leave a tight disk again. A second copy yields to any other use, so it needs less margin. */
bool point_space_fits(const struct volumes *v, const Conclave__PointLink__MirrorOrder *order) {
    const struct disk_room room = disk_room_of(v->options.store->work_fd);
    const uint64_t margin =
        order->moves ? tight_bytes(room) : MAX(room.reserve + room.reserve / 4, room.total_bytes / TIGHT_SHARE);
    return order->point->bytes + margin <= available_bytes(v, room);
}

/* A trash entry with a manifest has been moved here, so its volume is filled again elsewhere. An image has its twin on
 * the secondary's machine, and the undo needs both in place. */
static bool crowds(const struct stored_point *point, struct disk_room room) {
    const Conclave__Points__Point *m = point->metadata;
    if (m->cause != CONCLAVE__POINTS__CAUSE__REMOVAL || point->is_sealed || point->is_image) return false;
    return point->on_work_disk && m->own_bytes + room.reserve > room.bytes && m->own_bytes > room.reserve / NEWS_SHARE;
}

struct stored_point *crowding_predecessor(const struct volume *volume) {
    const struct points *p = volume->owner->points;
    struct stored_point *oldest = NULL;
    for (size_t i = 0; i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        if (m->kind != CONCLAVE__POINTS__KIND__TRASH || (oldest && m->wall_ms >= oldest->metadata->wall_ms)) continue;
        if (strcmp(m->volume, volume->name) != 0 || strcmp(m->role, volume->role) != 0) continue;
        if (crowds(p->table[i], disk_room_of(volume->place.work_fd))) oldest = p->table[i];
    }
    return oldest;
}

bool predecessor_is_leaving(const struct volume *volume) {
    const struct stored_point *point = crowding_predecessor(volume);
    if (!point) return false;
    const bool is_moving = order_mirrors_point(volume->owner, point->metadata->id);
    return clock_mono_ms() < point->loaded_ms + (is_moving ? MOVE_WAIT_MS : DECISION_MS);
}

void point_rescue_begin(struct stored_point *point, struct disk_room room, uint32_t level) {
    const Conclave__Points__Point *m = point->metadata;
    if (level && level < MIRRORS_LEVEL) return;
    if (m->kind != CONCLAVE__POINTS__KIND__TRASH || !m->origin || point->is_image || point->is_sealed) return;
    if (point->on_work_disk && (room.bytes < room.low || room.inodes < MIN(ROOM_INODES_FULL, room.total_inodes / 20)))
        point->rescue_until_ms = point->loaded_ms + RESCUE_ORDER_MS;
}

bool point_awaits_rescue(const struct stored_point *point) {
    return clock_mono_ms() < point->rescue_until_ms;
}

static bool is_stranded(const struct points *p, const struct stored_point *point) {
    for (size_t i = 0; p->orders && i < p->orders->n_stranded; i++)
        if (p->orders->stranded[i] == point->metadata->id) return true;
    return false;
}

void point_rescues_run(struct volumes *v) {
    const uint64_t now_ms = clock_mono_ms();
    for (size_t i = 0; i < v->points->count; i++) {
        struct stored_point *point = v->points->table[i];
        if (is_stranded(v->points, point)) point->rescue_until_ms = 0;
        if (!point_awaits_rescue(point)) continue;
        uint64_t until_ms = point->rescue_until_ms;
        if (!point->measured || point == v->points->measuring) until_ms = now_ms + RESCUE_ORDER_MS;
        const bool is_ordered = order_mirrors_point(v, point->metadata->id);
        if (point->weak_pins || (is_ordered && !point->is_rescue_ordered)) until_ms = now_ms + RESCUE_IDLE_MS;
        point->is_rescue_ordered |= is_ordered;
        point->rescue_until_ms = MIN(MAX(until_ms, point->rescue_until_ms), point->loaded_ms + RESCUE_MAX_MS);
    }
}

/* Scheduled snapshots yield to a backup, and the points of a replicated volume belong on its two machines. */
static bool blocks_backups(const struct stored_point *point) {
    const Conclave__Points__Point *m = point->metadata;
    if (m->cause == CONCLAVE__POINTS__CAUSE__SCHEDULE || m->cause == CONCLAVE__POINTS__CAUSE__EXPORT) return false;
    return point->on_work_disk && m->own_bytes && !point->is_image && !(m->origin && m->origin->replicated_bytes);
}

/* Returns the bytes that must leave the disk, so that the temporary copy for each volume's backup fits. A volume that
 * would not fit even then does not count. */
static uint64_t backup_shortfall(const struct volumes *v) {
    const struct points *p = v->points;
    uint64_t most = p->snapshot_space, needed = 0;
    if (!p->snapshot_space || p->reflinks) return 0;
    for (size_t i = 0; i < p->count; i++)
        if (blocks_backups(p->table[i])) most += p->table[i]->metadata->own_bytes;
    for (size_t i = 0; i < v->n; i++) {
        const struct volume *volume = v->table[i];
        if (volume->is_scheduled && volume_has_directory(&volume->state) && volume->bytes <= most)
            needed = MAX(needed, volume->bytes);
    }
    return needed - MIN(needed, p->snapshot_space);
}

/* Constraints may keep the points of some volumes here, so each volume offers enough to end the shortfall. */
static bool leaves_for_backups(const struct points *p, size_t index, uint64_t shortfall) {
    const Conclave__Points__Point *m = p->table[index]->metadata;
    uint64_t offered = 0;
    if (!blocks_backups(p->table[index])) return false;
    for (size_t i = 0; i < index && offered < shortfall; i++) {
        const Conclave__Points__Point *other = p->table[i]->metadata;
        if (blocks_backups(p->table[i]) && !strcmp(other->volume, m->volume) && !strcmp(other->role, m->role))
            offered += other->own_bytes;
    }
    return offered < shortfall;
}

void point_space_describe(struct volumes *v, struct arena *arena, Conclave__PointLink__Report *report) {
    struct points *p = v->points;
    const struct disk_room room = disk_room_of(v->options.store->work_fd);
    const uint64_t bytes = point_space_for_mirrors(v), shortfall = backup_shortfall(v);
    if (MAX(bytes, p->mirror_bytes) - MIN(bytes, p->mirror_bytes) > bytes / NEWS_SHARE) p->mirror_bytes = bytes;
    report->has_mirror_bytes = true;
    report->mirror_bytes = p->mirror_bytes;
    report->leaving = arena_alloc(arena, LEAVING_MAX * sizeof *report->leaving);
    for (size_t i = 0; report->leaving && i < p->count && report->n_leaving < LEAVING_MAX; i++) {
        const struct stored_point *point = p->table[i];
        if (point->metadata->id == p->next_victim || crowds(point, room) || point_awaits_rescue(point) ||
            leaves_for_backups(p, i, shortfall))
            report->leaving[report->n_leaving++] = point->metadata->id;
    }
}
