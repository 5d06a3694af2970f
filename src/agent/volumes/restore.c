/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/restore.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/receiver.h"
#include "base/check.h"
#include "base/clock.h"

#define RUNNING     CONCLAVE__POINT_LINK__PROGRESS__STATE__RUNNING
#define WAIT_MAX_MS 120000 /* for the volume to become available */
#define WORKING_MAX 4      /* restores with a process; the others wait */

/* In this file, ERR_LOCKED means that the step waits, and every other error fails it. */

/* ---- the target ---- */

static bool is_replicated(const struct restore *r) {
    return r->order->volume->has_epoch;
}

static int replica_check(const struct restore *r, struct err *err) {
    const Conclave__PointLink__Target *target = r->order->volume;
    struct replica_standing side = {.error = ""};
    if (volume_side(r->volume, &side) && side.serves && uuid_same(side.mark, target->mark.data) &&
        side.epoch == target->epoch)
        return 0;
    return err_set(err, ERR_LOCKED, "%s is not serving the replicated volume%s%s; see `conclave volume show`",
                   r->volume->owner->options.hostname, *side.error ? ": " : "", side.error);
}

static int directory_check(const struct restore *r, struct err *err) {
    struct volume *volume = r->volume;
    const struct volume_state *s = &volume->state;
    const struct volume_mark *wanted = &r->intent.mark;
    const char *host = volume->owner->options.hostname;
    int rc = volume_refresh(volume, err);
    if (rc) return rc;
    if (volume_side(volume, NULL))
        return err_set(err, ERR_LOCKED, "%s still has a replica with this name; see `conclave volume show`", host);
    bool foreign = s->marked && *s->mark.role && s->entry != ENTRY_NONE &&
                   (!volume_has_mark(s, wanted->id, wanted->generation) || s->mark.phase == MARK_MOVED);
    if (foreign || s->entry == ENTRY_OTHER)
        return err_set(err, order_find(volume->owner, volume, ORDER(REMOVE)) ? ERR_LOCKED : ERR_EXISTS,
                       "%s has a different volume with this name; restore to another name with --as", host);
    if (volume_movable_check(&volume->place, NULL) == 0) return 0;
    return err_set(err, ERR_BUSY, "a file system is mounted at %s on %s; restore to another name with --as",
                   volume->place.directory, host);
}

static int unused_check(const struct restore *r, struct err *err) {
    const struct volume *volume = r->volume;
    if (volume_in_use(volume)) return err_set(err, ERR_LOCKED, "a task is still using the volume; stop it first");
    if (volume->senders || volume->load || volume_arrives(volume))
        return err_set(err, ERR_LOCKED, "the volume is being saved or loaded; wait until that has finished");
    return 0;
}

/* ---- the source ---- */

static bool is_staged(const struct restore *r) {
    return dir_has(r->volume->place.work_fd, r->staged);
}

/* A removed or replaced directory shares no files, so it can be moved back if there is no space for a copy. */
static bool must_rename(const struct restore *r, const struct stored_point *point) {
    const struct volumes *v = r->volume->owner;
    const Conclave__Points__Point *m = point->metadata;
    if (m->kind == CONCLAVE__POINTS__KIND__SNAPSHOT || point->is_image || strcmp(m->volume, r->volume->name) != 0)
        return false;
    uint64_t needed = 0; /* by all restores, because the volumes of a stack are staged at the same time */
    for (const struct queue *at = v->points->restores.next; at != &v->points->restores; at = at->next) {
        const struct restore *other = QUEUE_ENTRY(at, struct restore, in_all);
        const struct stored_point *source = points_find(v, other->order->point);
        if (!other->verified && !is_staged(other)) needed += source ? source->metadata->bytes : other->order->bytes;
    }
    int fd = points_entry_open(v, point, NULL);
    const struct disk_room room = disk_room_of(fd);
    dir_close(fd);
    return room.bytes < (v->points->reflinks ? 0 : needed) + room.reserve + room.floor;
}

/* The masters then create a replicated volume, whose primary takes the image over. */
static bool reuses_image(const struct restore *r, const struct stored_point *point) {
    return r->order->reuse_image && point && point->is_image;
}

static int source_obtain(struct restore *r, struct err *err) {
    const struct volumes *v = r->volume->owner;
    const struct stored_point *point = points_find(v, r->order->point);
    if (!point && (r->order->source || r->order->snapshot))
        return r->reserved ? restore_download_start(r, err) : restore_copier_start(r, RESTORE_RESERVE, err);
    if (!point || strcmp(point->metadata->role, r->volume->role) != 0)
        return err_set(err, ERR_NOT_FOUND,
                       "restore point " POINT_NAME_FORMAT " is not available on %s; see `conclave volume history`",
                       r->order->point, v->options.hostname);
    if (!point->metadata->has_bytes && (!point->measured || point == v->points->measuring)) return 0;
    bool in_place = is_replicated(r) || reuses_image(r, point) || must_rename(r, point);
    return restore_copier_start(r, in_place ? RESTORE_VERIFY : RESTORE_STAGE, err);
}

/* ---- installing a local volume ---- */

static int replaced_entry_make(const struct restore *r, struct err *err) {
    const Conclave__Points__Point m = restore_replaced_describe(r);
    struct point_file file;
    int rc = point_file_encode(&m, &file, err);
    if (rc) return rc;
    int fd = point_entry_make_for(&r->volume->place, &file, err);
    dir_close(fd);
    return fd < 0 ? fd : 0;
}

static bool has_other_readers(const struct restore *r, const struct stored_point *point) {
    const struct queue *all = &r->volume->owner->points->restores;
    for (const struct queue *at = all->next; at != all; at = at->next) {
        const struct restore *other = QUEUE_ENTRY(at, struct restore, in_all);
        if (other->copier && other->order->point == r->order->point) return true;
    }
    return point->pins > 0;
}

static int directory_install(struct restore *r, struct err *err) {
    struct volume *volume = r->volume;
    const struct stored_point *consumed = is_staged(r) ? NULL : points_find(volume->owner, r->order->point);
    CHECK(!consumed || !consumed->is_image);
    CHECK(!volume->users && (!consumed || consumed->metadata->kind != CONCLAVE__POINTS__KIND__SNAPSHOT));
    if (consumed && has_other_readers(r, consumed))
        return err_set(err, ERR_LOCKED, "the restore point is being read; wait until that has finished");
    r->intent.consumed = consumed ? r->order->point : 0;
    r->intent.replaced = volume_has_directory(&volume->state) ? r->order->replaced : 0;
    int rc = r->intent.replaced ? replaced_entry_make(r, err) : 0;
    if (rc) return rc;
    rc = restore_intent_begin(&volume->place, &r->intent, err);
    int replayed = volume_restore_replay(volume, rc ? NULL : err); /* A failed write may still have left the record. */
    r->begun = rc == 0 || replayed != 0;
    return rc ? rc : replayed;
}

static void directory_installed(struct restore *r) {
    struct volumes *v = r->volume->owner;
    struct stored_point *source = points_find(v, r->order->point);
    int fd = source ? points_entry_open(v, source, NULL) : -1;
    if (fd >= 0 && !point_has_data(fd) && !source->pins) (void)points_delete(v, source, NULL);
    dir_close(fd);
    (void)volume_refresh(r->volume, NULL);
    points_scan(v, false);
    restore_step_done(r);
}

/* ---- steps ---- */

static int directory_step(struct restore *r, bool has_source, struct err *err) {
    int rc = r->begun ? volume_restore_replay(r->volume, err) : 0;
    if (rc) return rc;
    if (restore_intent_is_finished(&r->volume->place, &r->intent)) {
        directory_installed(r);
        return 0;
    }
    rc = directory_check(r, err);
    if (rc == 0 && !has_source) return source_obtain(r, err);
    if (rc == 0 && r->order->step != RESTORE_STEP(PREPARE)) rc = unused_check(r, err);
    if (rc) return rc;
    if (r->order->step != RESTORE_STEP(INSTALL)) {
        restore_step_done(r);
        return 0;
    }
    rc = directory_install(r, err);
    if (rc == 0) directory_installed(r);
    return rc;
}

/* The side takes the image by itself. Its start is no reason for a message, unless it reports an error. */
static int image_step(struct restore *r, struct err *err) {
    struct replica_standing side = {.error = ""};
    int rc = replica_check(r, err);
    if (rc == 0) restore_step_done(r);
    return volume_side(r->volume, &side) && *side.error ? rc : 0;
}

static int replica_step(struct restore *r, bool has_source, struct err *err) {
    bool installs = r->order->step == RESTORE_STEP(INSTALL), standby = r->order->standby;
    if (r->order->reuse_image) return image_step(r, err);
    int rc = standby ? 0 : replica_check(r, err);
    if (rc) return rc;
    /* The previous primary may have finished, and may have taken the only source with it. */
    if (installs && !standby && !has_source && !r->probed) return restore_copier_start(r, RESTORE_PROBE, err);
    if (!has_source) return source_obtain(r, err);
    bool set_aside = points_find(r->volume->owner, r->order->replaced) != NULL;
    if (!standby && !installs && !set_aside && !r->fits) return restore_copier_start(r, RESTORE_FIT, err);
    if (standby || r->order->step == RESTORE_STEP(PREPARE) || (!installs && set_aside)) {
        restore_step_done(r);
        return 0;
    }
    rc = unused_check(r, err);
    if (rc && installs && !r->probed) return restore_copier_start(r, RESTORE_PROBE, err);
    return rc ? rc : restore_copier_start(r, installs ? RESTORE_INSTALL : RESTORE_SET_ASIDE, err);
}

static void restore_advance(struct restore *r) {
    struct err err = {0};
    uint64_t now_ms = clock_mono_ms();
    if (r->progress.state != RUNNING || now_ms < r->retry_ms) return;
    const struct stored_point *point = points_find(r->volume->owner, r->order->point);
    if (point && point->is_image && !is_replicated(r) && !r->order->reuse_image) r->verified = false; /* it is staged */
    bool has_source = is_staged(r) || (r->verified && point);
    r->progress.has_reuses_image = r->progress.reuses_image = reuses_image(r, point);
    int rc = is_replicated(r) ? replica_step(r, has_source, &err) : directory_step(r, has_source, &err);
    if (rc == 0) {
        if (r->waiting_ms) r->progress.error = NULL;
        r->waiting_ms = 0;
        return;
    }
    restore_work_stop(r);
    if (rc == ERR_LOCKED && !r->waiting_ms) r->waiting_ms = now_ms;
    if (rc == ERR_LOCKED && now_ms < r->waiting_ms + WAIT_MAX_MS) {
        (void)snprintf(r->error, sizeof r->error, "%s", err.text);
        r->progress.error = r->error;
    } else {
        restore_step_fail(r, disk_room_lacked(&err) ? COPIER_NO_SPACE : COPIER_FAILED, err.text);
    }
}

static bool is_working(const struct restore *r) {
    return r->copier || r->receiver || r->backup;
}

/* Work that is running continues without a leader, but new work starts only on the current leader's orders. */
void restores_run(struct volumes *v) {
    const struct queue *all = &v->points->restores;
    unsigned working = 0;
    if (!v->recovered || !v->points->orders_current) return;
    for (const struct queue *at = all->next; at != all; at = at->next)
        working += is_working(QUEUE_ENTRY(at, struct restore, in_all));
    for (struct queue *at = all->next; at != all && working < WORKING_MAX; at = at->next) {
        struct restore *r = QUEUE_ENTRY(at, struct restore, in_all);
        if (is_working(r)) continue;
        restore_advance(r);
        working += is_working(r);
    }
}

static void on_idle(struct volumes *v) {
    restores_run(v);
    volumes_report(v);
}

/* ---- the set of restores ---- */

static bool orders_match(const Conclave__PointLink__RestoreOrder *a, const Conclave__PointLink__RestoreOrder *b) {
    return a->job == b->job && a->item == b->item && a->point == b->point &&
           a->volume->has_epoch == b->volume->has_epoch && strcmp(a->volume->role, b->volume->role) == 0 &&
           strcmp(a->volume->name, b->volume->name) == 0;
}

/* A new epoch alone does not interrupt the work: the secondary may just have left, and a demotion kills the copier. */
static void order_take(struct restore *r, const Conclave__PointLink__RestoreOrder *order) {
    const Conclave__PointLink__RestoreOrder *before = r->order;
    const Conclave__PointLink__Target *target = order->volume;
    bool same_step = before && before->step == order->step && before->standby == order->standby;
    if (r->copier && !same_step) restore_work_stop(r);
    if (r->receiver && !(order->source && receiver_is_for(r->receiver, order->source, order->token.data)))
        restore_work_stop(r);
    r->order = order;
    r->intent.mark = volume_mark_of(r->volume, MARK_KEPT, target->mark.data, target->generation);
    if (same_step && before->volume->epoch == target->epoch) return;
    r->progress = (Conclave__PointLink__Progress)CONCLAVE__POINT_LINK__PROGRESS__INIT;
    r->progress.job = order->job;
    r->progress.state = RUNNING;
    r->progress.has_item = r->progress.has_step = true;
    r->progress.item = order->item;
    r->progress.step = order->step;
    r->progress.has_epoch = target->has_epoch;
    r->progress.epoch = target->epoch;
    r->retry_ms = r->waiting_ms = 0;
    r->probed = false;
}

static struct restore *restore_get(struct volumes *v, const Conclave__PointLink__RestoreOrder *order) {
    struct queue *all = &v->points->restores;
    for (struct queue *at = all->next; at != all; at = at->next) {
        struct restore *r = QUEUE_ENTRY(at, struct restore, in_all);
        if (orders_match(r->order, order)) return r;
    }
    struct volume *volume = volume_get(v, order->volume->role, order->volume->name);
    struct restore *r = volume ? malloc(sizeof *r) : NULL;
    if (!r) return NULL;
    *r = (struct restore){.volume = volume, .intent = {.job = order->job, .item = order->item}, .on_idle = on_idle};
    restore_staged_path(&volume->place, &r->intent, r->staged);
    (void)volume_refresh(volume, NULL);
    volume->refs++;
    queue_push(all, &r->in_all);
    return r;
}

int restores_take(struct volumes *v, Conclave__PointLink__RestoreOrder *const *orders, size_t count, struct err *err) {
    const struct queue *all = &v->points->restores;
    int rc = 0;
    for (struct queue *at = all->next, *next; at != all; at = next) {
        struct restore *r = QUEUE_ENTRY(at, struct restore, in_all);
        bool listed = false;
        next = at->next;
        for (size_t i = 0; i < count && !listed; i++)
            listed = orders_match(r->order, orders[i]);
        if (listed) continue;
        restore_work_stop(r);
        queue_remove(&r->in_all);
        r->volume->refs--;
        free(r);
        v->scan_ms = 0; /* The scan deletes its staged data. */
    }
    for (size_t i = 0; i < count; i++) {
        struct restore *r = restore_get(v, orders[i]);
        if (r)
            order_take(r, orders[i]);
        else
            rc = err_set(err, ERR_NOMEM, "cannot allocate memory for a restore");
    }
    return rc;
}
