/* SPDX-License-Identifier: Apache-2.0
 * Decides whether removed data is kept as a restore point. In doubt it is kept. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/sealed.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/points_private.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"

#define RESERVE_FILES      24
#define RESERVE_FILE_BYTES 16384
#define RESERVE_STEP       6 /* files, which are enough for most entries */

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

/* ---- the reserve: files whose blocks and inodes let a completely full disk create trash entries ---- */

static const char *reserve_name(unsigned i, char ret[32]) {
    (void)snprintf(ret, 32, ".reserve-%u", i);
    return ret;
}

void trash_reserve_fill(struct volumes *v) {
    char name[32];
    if (v->has_trash_reserve || !v->n) return;
    int fd = dir_open(v->options.store->work_fd, VOLUMES_DIRECTORY);
    const struct disk_room room = disk_room_of(fd);
    uint8_t *bytes = NULL;
    if (fd >= 0 && room.bytes > room.reserve && room.inodes >= room.total_inodes / 5)
        bytes = malloc(RESERVE_FILE_BYTES);
    if (bytes) random_bytes(bytes, RESERVE_FILE_BYTES); /* A file system may compress zeros. */
    v->has_trash_reserve = bytes != NULL;
    for (unsigned i = 0; v->has_trash_reserve && i < RESERVE_FILES; i++)
        v->has_trash_reserve =
            dir_has(fd, reserve_name(i, name)) || file_replace(fd, name, bytes, RESERVE_FILE_BYTES, false, NULL) == 0;
    free(bytes);
    dir_close(fd);
}

/* Frees a part of the reserve, because a writer may take what is left over. Returns false if it is used up. */
static bool reserve_release(struct volumes *v) {
    char name[32];
    unsigned count = 0;
    int fd = dir_open(v->options.store->work_fd, VOLUMES_DIRECTORY);
    for (unsigned i = 0; fd >= 0 && i < RESERVE_FILES && count < RESERVE_STEP; i++)
        if (dir_has(fd, reserve_name(i, name))) count += CRASH_POINT("trash reserve", unlinkat(fd, name, 0)) == 0;
    if (count) (void)dir_sync(fd, ".", NULL); /* A journal frees blocks only at its commit. */
    dir_close(fd);
    v->has_trash_reserve = false;
    return count > 0;
}

/* ---- removals ---- */

/* If even the reserve does not suffice, the volume stays until there is space, or the user purges it. */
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
    while (rc && disk_room_lacked(err) && dir_has(volume->place.work_fd, volume->place.directory) &&
           reserve_release(v)) {
        *err = (struct err){0};
        rc = volume_move_to_trash(&volume->place, &file, err);
    }
    points_scan(v, false);
    if (rc == 0)
        log_event(LOG_INFO, "volume_trashed", "directory=%s point=" POINT_NAME_FORMAT, volume->place.directory, m.id);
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
