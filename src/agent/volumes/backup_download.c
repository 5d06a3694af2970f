/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/backup_download.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/common/backup_files.h"
#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/points_private.h"
#include "backup/worker.h"

struct backup_download {
    struct volume *volume; /* referenced */
    uint64_t entry;
    struct backup_worker *worker;
    const struct backup_download_events *events; /* NULL: it was stopped */
    void *ctx;
};

static Conclave__Backup__Repository *repository_find(const struct volume *volume) {
    const Conclave__PointLink__Orders *orders = volume->owner->points->orders;
    for (size_t i = 0; i < orders->n_repositories; i++) {
        Conclave__Backup__Repository *repository = orders->repositories[i];
        if (repository->role && strcmp(repository->role, volume->role) == 0) return repository;
    }
    return NULL;
}

static enum copier_status status_of(Conclave__Backup__Failure failure) {
    if (failure == CONCLAVE__BACKUP__FAILURE__DAMAGED || failure == CONCLAVE__BACKUP__FAILURE__NO_SNAPSHOT)
        return COPIER_DAMAGED;
    return failure == CONCLAVE__BACKUP__FAILURE__LOCAL_FULL ? COPIER_NO_SPACE : COPIER_FAILED;
}

static void on_progress(void *ctx, uint64_t bytes) {
    const struct backup_download *d = ctx;
    if (d->events) d->events->progress(d->ctx, bytes);
}

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct backup_download *d = ctx;
    if (d->events && !result->has_failure) {
        d->events->downloaded(d->ctx, d->entry);
    } else {
        points_unstage(d->volume, d->entry);
        if (d->events) d->events->failed(d->ctx, status_of(result->failure), result->error);
    }
    d->volume->refs--;
    free(d);
}

static int worker_start(struct backup_download *d, char *snapshot, struct err *err) {
    const struct volumes_options *o = &d->volume->owner->options;
    char entry[VOLUME_PATH_BYTES], directory[PATH_MAX + VOLUME_PATH_BYTES], work[sizeof directory];
    Conclave__Backup__Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    request.repository = repository_find(d->volume);
    if (!request.repository)
        return err_set(err, ERR_NOT_FOUND, "the leader sent no backup credentials; see `conclave backup status`");

    point_path(d->volume->place.parent, POINT_NEW_PREFIX, d->entry, entry);
    int fd = point_directory_make(o->store->work_fd, entry, err);
    if (fd < 0) return fd;
    request.has_min_free_bytes = true;
    request.min_free_bytes = disk_room_of(fd).floor;
    dir_close(fd);

    (void)snprintf(directory, sizeof directory, "%s/%s", o->store->work, entry);
    (void)snprintf(work, sizeof work, "%s/" BACKUP_WORK_DIRECTORY, o->store->work);
    request.operation = CONCLAVE__BACKUP__OPERATION__DOWNLOAD;
    request.snapshot = snapshot;
    request.directory = directory;
    request.work_directory = work;
    const struct backup_worker_options options = {.request = &request,
                                                  .deadline_ms = BACKUP_NO_DEADLINE,
                                                  .on_progress = on_progress,
                                                  .on_result = on_result,
                                                  .ctx = d};
    return CRASH_POINT("restore download", backup_worker_start(o->loop, &options, &d->worker, err));
}

int backup_download_start(struct volume *volume, char *snapshot, const struct backup_download_events *events, void *ctx,
                          struct backup_download **ret, struct err *err) {
    struct backup_download *d = malloc(sizeof *d);
    if (!d) return err_set(err, ERR_NOMEM, "the agent is out of memory");
    *d = (struct backup_download){.volume = volume, .entry = point_id_random(), .events = events, .ctx = ctx};
    int rc = worker_start(d, snapshot, err);
    if (rc) {
        points_unstage(volume, d->entry);
        free(d);
        return rc;
    }
    volume->refs++;
    *ret = d;
    return 0;
}

void backup_download_stop(struct backup_download *download) {
    download->events = NULL;
    backup_worker_cancel(download->worker);
}
