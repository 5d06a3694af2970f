/* SPDX-License-Identifier: Apache-2.0
 * Decides whether removed data is kept as a restore point. In doubt it is kept. */
#include <string.h>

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

void trash_describe_replica(void *ctx, const struct replica_view *view, bool image, struct point_file *ret) {
    const struct volumes *v = ctx;
    struct replica_view own = *view;
    Conclave__Points__Origin origin = CONCLAVE__POINTS__ORIGIN__INIT;
    Conclave__Points__Point m = CONCLAVE__POINTS__POINT__INIT;
    bool converted = !image || view->stage == STAGE_EMPTYING;
    m.id = point_id_random();
    m.kind = CONCLAVE__POINTS__KIND__TRASH;
    m.cause = converted ? CONCLAVE__POINTS__CAUSE__CONVERSION : CONCLAVE__POINTS__CAUSE__REMOVAL;
    m.role = own.role;
    m.volume = own.name;
    m.has_mark = true;
    m.mark = (ProtobufCBinaryData){.data = own.mark, .len = sizeof own.mark};
    m.wall_ms = clock_wall_ms();
    const Conclave__PointLink__Removal *removal = removal_find(v, &m, view->mark);
    if (!is_kept(v, removal)) return;
    /* Until a conversion has finished, the directory has the data and the image does not. */
    if (image && (view->stage == STAGE_FILLING || (!removal && !uuid_same(view->primary, v->options.store->uuid))))
        return;
    if (removal && removal->origin) origin = *removal->origin;
    m.has_own_bytes = origin.has_replicated_bytes = image;
    m.own_bytes = origin.replicated_bytes = view->size;
    /* An absent origin tells the masters that the data may be stale, so that no rollback selects it. */
    if (converted || (removal && removal->origin)) m.origin = &origin;
    file_make(&m, ret);
}
