/* SPDX-License-Identifier: Apache-2.0
 * Runs the slow parts of a restore, and records their results. */
#include <stdio.h>
#include <string.h>

#include "agent/common/disk_room.h"
#include "agent/volumes/backup_download.h"
#include "agent/volumes/copier.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/receiver.h"
#include "agent/volumes/restore.h"
#include "base/clock.h"
#include "base/log.h"

#define FAILURE(name) CONCLAVE__POINT_LINK__PROGRESS__FAILURE__##name

#define RETRY_MS 2000

void restore_step_done(struct restore *r) {
    r->progress.state = CONCLAVE__POINT_LINK__PROGRESS__STATE__DONE;
    r->progress.error = NULL;
    if (r->order->step == RESTORE_STEP(INSTALL))
        log_event(LOG_INFO, "volume_restored", "directory=%s point=" POINT_NAME_FORMAT, r->volume->place.directory,
                  r->order->point);
}

void restore_step_fail(struct restore *r, enum copier_status status, const char *why) {
    char text[sizeof r->error];
    const char *detail = strstr(why, " (");
    size_t len = strnlen(why, 190);
    if (why[len] && detail && detail < why + len) len = (size_t)(detail - why); /* It would be cut in the middle. */
    if (status == COPIER_DAMAGED)
        (void)snprintf(text, sizeof text,
                       "restore point " POINT_NAME_FORMAT " is damaged: %.*s; choose another one with --from",
                       r->order->point, (int)len, why);
    else
        (void)snprintf(text, sizeof text, "%.300s", why);
    if (strcmp(text, r->error) != 0)
        log_event(LOG_WARN, "restore_failed", "directory=%s %s", r->volume->place.directory, text);
    r->progress.error = memcpy(r->error, text, sizeof text);
    r->retry_ms = clock_mono_ms() + RETRY_MS;
    r->probed = false;
    if (r->order->step == RESTORE_STEP(INSTALL)) return;
    r->progress.state = CONCLAVE__POINT_LINK__PROGRESS__STATE__FAILED;
    r->progress.has_failure = true;
    r->progress.failure = FAILURE(OTHER);
    if (status == COPIER_DAMAGED) r->progress.failure = FAILURE(DAMAGED);
    if (status == COPIER_NO_SPACE) r->progress.failure = FAILURE(NO_SPACE);
    if (status == COPIER_CUT) r->progress.failure = FAILURE(INTERRUPTED);
}

Conclave__Points__Point restore_replaced_describe(const struct restore *r) {
    Conclave__Points__Point m = points_describe(r->volume, r->order->replaced, CONCLAVE__POINTS__KIND__REPLACED,
                                                CONCLAVE__POINTS__CAUSE__RESTORE);
    m.has_mark = m.has_job = true;
    m.mark = r->order->volume->mark;
    m.job = r->order->job;
    m.origin = r->order->origin;
    return m;
}

/* ---- the scratch entry ---- */

static const char *scratch_path(const struct restore *r, char ret[VOLUME_PATH_BYTES]) {
    return point_path(r->volume->place.parent, POINT_NEW_PREFIX, r->scratch, ret);
}

static void scratch_discard(void *ctx) {
    struct restore *r = ctx;
    if (r->scratch) points_unstage(r->volume, r->scratch);
    r->scratch = 0;
}

static int scratch_commit(const struct restore *r, struct err *err) {
    char path[VOLUME_PATH_BYTES];
    int work_fd = r->volume->place.work_fd;
    return dir_rename("restore stage", work_fd, scratch_path(r, path), work_fd, r->staged, err);
}

static int scratch_publish(const struct restore *r, struct err *err) {
    char path[VOLUME_PATH_BYTES], manifest[VOLUME_PATH_BYTES + sizeof POINT_MANIFEST];
    const Conclave__Points__Point m = restore_replaced_describe(r);
    (void)snprintf(manifest, sizeof manifest, "%s/" POINT_MANIFEST, scratch_path(r, path));
    return dir_has(r->volume->place.work_fd, manifest) ? points_publish(r->volume, &m, err) : 0;
}

void restore_work_stop(struct restore *r) {
    if (r->copier) copier_stop(r->copier);
    if (r->receiver) receiver_stop(r->receiver);
    if (r->backup) backup_download_stop(r->backup);
    r->copier = NULL;
    r->receiver = NULL;
    r->backup = NULL;
    scratch_discard(r);
}

static void work_end(struct restore *r, const struct err *err) {
    if (err->code) restore_step_fail(r, disk_room_lacked(err) ? COPIER_NO_SPACE : COPIER_FAILED, err->text);
    restore_work_stop(r);
    r->on_idle(r->volume->owner);
}

/* ---- the copier ---- */

static void action_succeeded(struct restore *r, struct err *err) {
    switch (r->action) {
    case RESTORE_RESERVE:
        r->reserved = true;
        break;
    case RESTORE_VERIFY:
        r->verified = true;
        break;
    case RESTORE_STAGE:
    case RESTORE_ADMIT:
        (void)scratch_commit(r, err);
        break;
    case RESTORE_SEAL:
        break;
    case RESTORE_FIT:
        r->fits = true;
        break;
    case RESTORE_SET_ASIDE:
        if (scratch_publish(r, err) == 0) restore_step_done(r);
        break;
    case RESTORE_PROBE:
    case RESTORE_INSTALL:
        restore_step_done(r);
        break;
    }
}

static void on_copier_ended(void *ctx, enum copier_status status, const char *why) {
    struct restore *r = ctx;
    struct stored_point *point = points_find(r->volume->owner, r->order->point);
    struct err err = {0};
    r->copier = NULL;
    if (status == COPIER_DAMAGED && point && !point->metadata->damaged)
        points_mark_damaged(r->volume->owner, point, why);
    if (status == COPIER_DONE)
        action_succeeded(r, &err);
    else if (r->action == RESTORE_PROBE)
        r->probed = true;
    else
        restore_step_fail(r, status, why);
    work_end(r, &err);
}

static void on_written(void *ctx) {
    (void)ctx;
}

static enum disk_purpose purpose_of(const struct restore *r) {
    if (r->order->evicts) return DISK_FOR_NEW_DATA;
    return r->order->is_test ? DISK_FOR_OTHER : DISK_FOR_RESTORE;
}

int restore_copier_start(struct restore *r, enum restore_action action, struct err *err) {
    static const struct copier_events events = {.written = on_written, .ended = on_copier_ended};
    const struct volumes *v = r->volume->owner;
    const struct stored_point *point = points_find(v, r->order->point);
    int work_fd = r->volume->place.work_fd;
    struct restore_request request = {.action = action, .intent = r->intent, .bytes = r->order->bytes};
    struct replica_standing side;
    memcpy(request.source, point && !dir_has(work_fd, r->staged) ? point->path : r->staged, sizeof request.source);
    request.reflinks = point && !point->is_image && v->points->reflinks;
    if (volume_side(r->volume, &side)) (void)snprintf(request.run, sizeof request.run, "%s", side.run);
    if (action == RESTORE_ADMIT) {
        scratch_path(r, request.target);
    } else if (action != RESTORE_VERIFY && action != RESTORE_PROBE && action != RESTORE_INSTALL) {
        r->scratch = action == RESTORE_SET_ASIDE ? r->order->replaced : point_id_random();
        int fd = points_stage(r->volume, r->scratch, err);
        if (fd < 0) return fd;
        dir_close(fd);
        scratch_path(r, request.target);
    }
    const struct disk_requester requester = {r->volume->role, purpose_of(r)};
    int rc =
        copier_start(v->options.loop, work_fd, requester, COPIER_POINT_RESTORE, work_fd, &events, r, &r->copier, err);
    if (rc) return rc;
    r->action = action;
    copier_write(r->copier, (const uint8_t *)&request, sizeof request);
    copier_finish(r->copier);
    return 0;
}

/* ---- downloads ---- */

static int download_stage(void *ctx, struct err *err) {
    struct restore *r = ctx;
    char path[VOLUME_PATH_BYTES];
    r->scratch = point_id_random();
    return point_directory_make(r->volume->place.work_fd, scratch_path(r, path), err);
}

static void on_progress(void *ctx, uint64_t bytes) {
    struct restore *r = ctx;
    r->progress.has_copied_bytes = true;
    r->progress.copied_bytes = bytes;
}

static void on_download_ended(void *ctx, enum copier_status status, const char *why) {
    struct restore *r = ctx;
    struct err err = {0};
    if (status == COPIER_DONE)
        (void)scratch_commit(r, &err);
    else if (status == COPIER_DAMAGED)
        restore_step_fail(r, status, why);
    else
        (void)err_set(&err, ERR_IO, "cannot fetch the restore point from %s: %s", r->order->source, why);
    work_end(r, &err);
}

static int peer_download_start(struct restore *r, struct err *err) {
    static const struct receiver_events events = {
        .stage = download_stage, .unstage = scratch_discard, .progress = on_progress, .ended = on_download_ended};
    const struct receiver_source source = {.address = r->order->source,
                                           .certificate = r->order->source_certificate,
                                           .token = r->order->token.data,
                                           .point = r->order->point,
                                           .purpose = purpose_of(r),
                                           .verify_ms = r->order->bytes / VERIFY_BYTES_PER_MS,
                                           .give_up_ms = SOURCE_SILENCE_MS};
    r->receiver = receiver_start(r->volume, &source, &events, r);
    return r->receiver ? 0 : err_set(err, ERR_NOMEM, "the agent is out of memory");
}

static void on_backup_downloaded(void *ctx, uint64_t entry) {
    struct restore *r = ctx;
    struct err err = {0};
    r->backup = NULL;
    r->scratch = entry;
    if (restore_copier_start(r, RESTORE_ADMIT, &err) != 0) work_end(r, &err);
}

static void on_backup_failed(void *ctx, enum copier_status status, const char *why) {
    struct restore *r = ctx;
    r->backup = NULL;
    r->reserved = false;
    restore_step_fail(r, status, why);
    r->on_idle(r->volume->owner);
}

int restore_download_start(struct restore *r, struct err *err) {
    static const struct backup_download_events events = {
        .progress = on_progress, .downloaded = on_backup_downloaded, .failed = on_backup_failed};
    if (!r->order->snapshot) return peer_download_start(r, err);
    return backup_download_start(r->volume, r->order->snapshot, &events, r, &r->backup, err);
}
