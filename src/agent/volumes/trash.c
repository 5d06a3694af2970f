/* SPDX-License-Identifier: Apache-2.0
 * Decides whether removed data is kept as a restore point. In doubt it is kept. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/points_private.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define FULL_DISK_WAIT_MS 10000 /* for the reclaimer to free the few blocks that an entry needs */

static const Conclave__PointLink__Removal *removal_find(const struct volumes *v, const Conclave__Points__Point *m,
                                                        const uint8_t mark[16]) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    for (size_t i = 0; orders && i < orders->n_removals; i++) {
        const Conclave__PointLink__Removal *r = orders->removals[i];
        if (uuid_same(r->mark.data, mark) && strcmp(r->name, m->volume) == 0 && strcmp(r->role, m->role) == 0) return r;
    }
    return NULL;
}

static bool is_kept(const struct volumes *v, const Conclave__PointLink__Removal *removal) {
    if (v->level && v->level < POINTS_LEVEL) return false;
    return (!v->points->orders || v->points->orders->trash) && !(removal && removal->purge);
}

/* An origin that is too large to store must not cost the data. */
static void file_make(Conclave__Points__Point *m, struct point_file *ret) {
    if (point_file_encode(m, ret, NULL) == 0) return;
    m->origin = NULL;
    CHECK(point_file_encode(m, ret, NULL) == 0);
}

/* Dates the point by when its data was last current, and never by when it was found. `wall_ms` is 0 if that is now.
 * Data that was current until its removal is newer than each snapshot of it, whatever the clocks say. */
static void date_set(const struct volumes *v, Conclave__Points__Point *m, uint64_t wall_ms) {
    const uint64_t now_ms = clock_wall_ms();
    m->wall_ms = wall_ms ? wall_ms : now_ms;
    for (size_t i = 0; m->origin && m->has_mark && m->cause == CONCLAVE__POINTS__CAUSE__REMOVAL && i < v->points->count;
         i++) {
        const Conclave__Points__Point *other = v->points->table[i]->metadata;
        if (other->kind == CONCLAVE__POINTS__KIND__TRASH || !other->has_mark ||
            !uuid_same(other->mark.data, m->mark.data))
            continue;
        if (other->wall_ms >= m->wall_ms) m->wall_ms = other->wall_ms + 1;
    }
    m->has_stored_wall_ms = m->wall_ms < now_ms;
    m->stored_wall_ms = now_ms;
}

/* The last change of the notes, such as the seal of a move, is the latest time at which a leftover is known to have
 * been current. Returns 0 if it has none. */
static uint64_t notes_wall_ms(const struct volume_place *place) {
    struct stat st;
    if (fstatat(place->work_fd, place->notes, &st, AT_SYMLINK_NOFOLLOW) != 0 || st.st_mtim.tv_sec <= 0) return 0;
    return (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
}

/* On a disk that stays completely full, the entry would be evicted at once, and the removal is the user's remedy. */
static bool disk_stays_full(struct volume *volume, const struct err *err) {
    uint64_t now_ms = clock_mono_ms();
    if (!disk_room_lacked(err)) return false;
    if (!volume->trash_full_ms) volume->trash_full_ms = now_ms;
    return now_ms >= volume->trash_full_ms + FULL_DISK_WAIT_MS;
}

int trash_volume(struct volume *volume, const uint8_t mark[16], struct err *err) {
    struct volumes *v = volume->owner;
    struct point_file file;
    Conclave__Points__Point m =
        points_describe(volume, point_id_random(), CONCLAVE__POINTS__KIND__TRASH, CONCLAVE__POINTS__CAUSE__REMOVAL);
    const Conclave__PointLink__Removal *removal = removal_find(v, &m, mark);
    if (!is_kept(v, removal) || !volume_has_directory(&volume->state) || volume_is_placeholder(&volume->state))
        return volume_discard(&volume->place, err);
    m.origin = removal ? removal->origin : NULL;
    uint64_t wall_ms = removal ? removal->wall_ms : 0;
    date_set(v, &m, wall_ms || m.origin ? wall_ms : notes_wall_ms(&volume->place));
    m.has_own_bytes = volume->measured;
    m.own_bytes = volume->bytes;
    file_make(&m, &file);
    int rc = volume_move_to_trash(&volume->place, &file, err);
    points_scan(v, false);
    if (rc == 0) {
        log_event(LOG_INFO, "volume_trashed", "directory=%s point=" POINT_NAME_FORMAT, volume->place.directory, m.id);
    } else if (disk_stays_full(volume, err)) {
        log_event(LOG_WARN, "volume_not_trashed", "directory=%s the disk is full, so the data is deleted",
                  volume->place.directory);
        rc = volume_discard(&volume->place, err);
    }
    if (rc == 0) volume->trash_full_ms = 0;
    return rc;
}

static bool is_discarded(const struct volumes *v, const struct replica_remains *remains,
                         const Conclave__PointLink__Removal *removal) {
    if (remains->is_discarded && (remains->stays || !removal || !removal->purge)) return true;
    if (!remains->is_image || !removal || !removal->discard_epoch) return false;
    return remains->is_discarded ||
           replica_view_is_discarded(remains->view, v->options.store->uuid, removal->discard_epoch);
}

/* Until a conversion has finished, the directory has the data and the image does not. */
static bool image_has_data(const struct volumes *v, const struct replica_view *view, bool is_ordered) {
    return view->stage != STAGE_FILLING && (is_ordered || uuid_same(view->primary, v->options.store->uuid));
}

void trash_describe_replica(void *ctx, const struct replica_remains *remains, struct point_file *ret) {
    const struct volumes *v = ctx;
    struct replica_view view = *remains->view;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    Conclave__Points__Point m = CONCLAVE__POINTS__POINT__INIT;
    m.id = point_id_random();
    m.role = view.role;
    m.volume = view.name;
    m.has_mark = true;
    m.mark = (ProtobufCBinaryData){.data = view.mark, .len = sizeof view.mark};
    const Conclave__PointLink__Removal *removal = removal_find(v, &m, view.mark);
    const bool discarded = is_discarded(v, remains, removal);
    const bool converted = !discarded && (!remains->is_image || view.stage == STAGE_EMPTYING);
    if (!discarded && (!is_kept(v, removal) || (remains->is_image && !image_has_data(v, &view, removal != NULL))))
        return;
    m.kind = discarded ? CONCLAVE__POINTS__KIND__REPLACED : CONCLAVE__POINTS__KIND__TRASH;
    m.cause = converted ? CONCLAVE__POINTS__CAUSE__CONVERSION : CONCLAVE__POINTS__CAUSE__REMOVAL;
    if (removal && removal->origin) origin = *removal->origin;
    m.has_own_bytes = origin.has_replicated_bytes = remains->is_image;
    m.own_bytes = origin.replicated_bytes = view.size;
    /* An absent origin tells the masters that the data may be stale, so that no rollback selects it. */
    if (converted || (!discarded && removal && removal->origin)) m.origin = &origin;
    bool is_mirror = m.origin && !converted && removal->point && removal->point <= POINT_ID_MASK;
    if (is_mirror && !points_find(v, removal->point)) m.id = removal->point;
    date_set(v, &m, removal && removal->origin && removal->wall_ms ? removal->wall_ms : remains->current_wall_ms);
    file_make(&m, ret);
}

bool trash_has_discarded(void *ctx, const struct replica_view *view) {
    const struct points *p = ((const struct volumes *)ctx)->points;
    for (size_t i = 0; i < p->count; i++) {
        const Conclave__Points__Point *m = p->table[i]->metadata;
        if (m->kind == CONCLAVE__POINTS__KIND__REPLACED && m->cause == CONCLAVE__POINTS__CAUSE__REMOVAL &&
            m->has_mark && uuid_same(m->mark.data, view->mark))
            return true;
    }
    return false;
}
