/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/point_export.h"

#include <string.h>

#include "agent/volumes/copier.h"
#include "agent/volumes/copier/point_protocol.h"
#include "agent/volumes/points_private.h"

static void on_written(void *ctx) {
    (void)ctx;
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct point_export *e = ctx;
    uint64_t id = e->point->metadata->id;
    struct err err = {0};
    e->verifier = NULL;
    if (status == COPIER_DAMAGED) {
        points_mark_damaged(e->volumes, e->point, why);
        volumes_report(e->volumes);
        (void)err_set(&err, ERR_CORRUPT, "snapshot " POINT_NAME_FORMAT " is damaged: %s; check the disk of %s", id, why,
                      e->volumes->options.hostname);
    } else if (status != COPIER_DONE) {
        (void)err_set(&err, ERR_IO, "cannot verify snapshot " POINT_NAME_FORMAT ": %s", id, why);
    }
    e->on_verified(e->ctx, &err);
}

int point_export_open(struct point_export *e, const char *role, uint64_t id, struct err *err) {
    static const struct copier_events events = {.written = on_written, .ended = on_ended};
    const struct volumes_options *o = &e->volumes->options;
    struct stored_point *point = points_find(e->volumes, id);
    if (!point || point->metadata->kind != CONCLAVE__POINTS__KIND__SNAPSHOT || strcmp(point->metadata->role, role) != 0)
        return err_set(err, ERR_NOT_FOUND,
                       "snapshot " POINT_NAME_FORMAT " was deleted before its upload; check the free disk space on %s",
                       id, o->hostname);

    int work_fd = o->store->work_fd;
    int rc = copier_start(o->loop, work_fd, (struct disk_requester){0}, COPIER_POINT_RESTORE, work_fd, &events, e,
                          &e->verifier, err);
    if (rc) return rc;
    struct restore_request request = {.action = RESTORE_VERIFY};
    memcpy(request.source, point->path, sizeof request.source);
    copier_write(e->verifier, (const uint8_t *)&request, sizeof request);
    copier_finish(e->verifier);
    point->pins++;
    e->point = point;
    return 0;
}

void point_export_close(struct point_export *e) {
    if (e->verifier) copier_stop(e->verifier);
    if (e->point) e->point->pins--;
    e->verifier = NULL;
    e->point = NULL;
}
