/* SPDX-License-Identifier: Apache-2.0
 * Each kind of order passes through some of the phases, in this order:
 *
 *   upload          VERIFYING, AWAITING_LEASE, WORKING
 *   maintenance     AWAITING_LEASE, WORKING
 *   image restore   AWAITING_SPACE, WORKING, IMPORTING, CLEANING
 *   probe, discard  WORKING */
#include "agent/backups/job.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/backup_files.h"
#include "agent/common/crash_point.h"
#include "agent/common/disk_room.h"
#include "agent/common/preparer.h"
#include "agent/images/transfer.h"
#include "agent/volumes/point_export.h"
#include "backup/manifest.h"
#include "backup/worker.h"
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/files/tree.h"
#include "wire/pushed_image.h"

#define KIND(name)      CONCLAVE__BACKUP_LINK__ORDER__KIND__##name
#define STATE(name)     CONCLAVE__BACKUP_LINK__STATUS__STATE__##name
#define FAILURE(name)   CONCLAVE__BACKUP__FAILURE__##name
#define OPERATION(name) CONCLAVE__BACKUP__OPERATION__##name

#define ARENA_BYTES_MAX (64u << 20)
#define PROBE_MS        25000
#define SPACE_WAIT_MS   60000
#define ABSENT_MAX      4096 /* so that a report fits into a frame; the next maintenance finds the rest */

enum phase { NEW, VERIFYING, AWAITING_LEASE, AWAITING_SPACE, WORKING, IMPORTING, CLEANING, ENDED };

struct backup_job {
    const struct backup_host *host;
    void (*on_ended)(void *ctx);
    void *ctx;
    struct arena arena;
    const Conclave__BackupLink__Order *order;
    enum phase phase;
    bool closed;

    Conclave__Backup__Request request;
    char directory[PATH_MAX + VOLUME_PATH_BYTES], work_directory[PATH_MAX + sizeof BACKUP_WORK_DIRECTORY];
    char tag[VOLUME_PATH_BYTES], *tags[1];
    uint64_t lease_until_ms;
    struct backup_worker *worker;

    struct point_export snapshot;
    struct image_transfer image;
    struct disk_request space; /* fd -1: none */
    uint64_t space_until_ms;
    char download[64]; /* relative to the work directory; "": there is nothing to delete */
    uv_work_t cleanup;

    Conclave__BackupLink__Status status;
    char error[256];
};

/* ---- ending ---- */

static void job_free(struct backup_job *job) {
    arena_done(&job->arena);
    free(job);
}

static void result_log(const struct backup_job *job) {
    const Conclave__BackupLink__Order *order = job->order;
    const ProtobufCEnumValue *kind =
        protobuf_c_enum_descriptor_get_value(&conclave__backup_link__order__kind__descriptor, (int)order->kind);
    const char *name = kind ? kind->name : "UNKNOWN", *role = order->repository->role ? order->repository->role : "-";
    if (job->status.has_failure)
        log_event(LOG_WARN, "backup_job_failed", "kind=%s role=%s %s %s", name, role, job->tag, job->error);
    else if (order->kind != KIND(PROBE))
        log_event(LOG_INFO, "backup_job_finished", "kind=%s role=%s %s", name, role, job->tag);
}

static void result_publish(struct backup_job *job) {
    if (job->closed) {
        job_free(job);
        return;
    }
    job->phase = ENDED;
    job->status.state = job->status.has_failure ? STATE(FAILED) : STATE(DONE);
    result_log(job);
    job->on_ended(job->ctx);
}

static void download_delete(uv_work_t *work) {
    const struct backup_job *job = work->data;
    (void)tree_remove(job->host->store->work_fd, job->download, NULL);
}

static void on_download_deleted(uv_work_t *work, int status) {
    (void)status;
    result_publish(work->data);
}

static void space_request_close(struct backup_job *job) {
    if (job->space.fd >= 0) (void)close(job->space.fd);
    job->space.fd = -1;
}

/* The leader gives the repository to the next writer as soon as it has the result, so restic must have exited. */
static void job_end(struct backup_job *job) {
    CHECK(!job->worker);
    point_export_close(&job->snapshot);
    space_request_close(job);
    if (!*job->download) {
        result_publish(job);
        return;
    }
    job->phase = CLEANING;
    job->cleanup.data = job;
    CHECK(uv_queue_work(job->host->loop, &job->cleanup, download_delete, on_download_deleted) == 0);
}

/* An error may quote a file name, which need not be UTF-8. */
static void job_fail(struct backup_job *job, Conclave__Backup__Failure failure, const char *why) {
    (void)snprintf(job->error, sizeof job->error, "%s", why);
    for (char *at = job->error; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    job->status.has_failure = true;
    job->status.failure = failure;
    job->status.error = job->error;
    job_end(job);
}

static void job_conclude(struct backup_job *job, const struct err *err) {
    if (err->code)
        job_fail(job, disk_room_lacked(err) ? FAILURE(LOCAL_FULL) : FAILURE(OTHER), err->text);
    else
        job_end(job);
}

/* ---- the worker ---- */

static char *text_copy(struct backup_job *job, const char *text) {
    return text ? arena_strndup(&job->arena, text, strlen(text)) : NULL;
}

/* A volume reports its allocated size, because the sum of its file sizes would include the holes of sparse files. */
static int result_copy(struct backup_job *job, const Conclave__Backup__Result *result, struct err *err) {
    Conclave__BackupLink__Status *status = &job->status;
    size_t absent = result->n_absent < ABSENT_MAX ? result->n_absent : ABSENT_MAX;
    status->restic_version = text_copy(job, result->restic_version);
    status->snapshot = text_copy(job, result->snapshot);
    status->has_bytes = result->has_bytes;
    status->bytes = job->snapshot.point ? job->snapshot.point->metadata->bytes : result->bytes;
    status->has_added_bytes = result->has_added_bytes;
    status->added_bytes = result->added_bytes;
    status->has_repaired = status->repaired = result->repaired;
    status->absent = arena_alloc(&job->arena, absent * sizeof *status->absent);
    for (size_t i = 0; status->absent && i < absent; i++)
        status->absent[i] = text_copy(job, result->absent[i]);
    if (job->arena.error) return err_set(err, ERR_NOMEM, "the agent is out of memory");
    status->n_absent = absent;
    return 0;
}

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct backup_job *job = ctx;
    struct err err = {0};
    job->worker = NULL;
    int rc = CRASH_POINT("backup result", result_copy(job, result, &err));
    if (result->has_failure) {
        job_fail(job, result->failure, result->error);
        return;
    }
    if (rc == 0 && job->order->kind == KIND(UPLOAD_IMAGE)) rc = image_export_confirm(&job->image, &err);
    if (rc == 0 && job->order->kind == KIND(RESTORE_IMAGE) && !job->closed) {
        job->phase = IMPORTING;
        if (image_import_start(&job->image, job->download, &err) == 0) return;
    }
    job_conclude(job, &err);
}

static void on_slowness(void *ctx, const char *reason) {
    struct backup_job *job = ctx;
    job->status.slowness = text_copy(job, reason);
    log_event(LOG_WARN, "backup_upload_slow", "role=%s %s %s", job->order->repository->role, job->tag, reason);
}

static int worker_start(struct backup_job *job, uint64_t deadline_ms, struct err *err) {
    const struct backup_worker_options options = {.request = &job->request,
                                                  .deadline_ms = deadline_ms,
                                                  .on_slowness = on_slowness,
                                                  .on_result = on_result,
                                                  .ctx = job};
    job->phase = WORKING;
    return CRASH_POINT("backup worker", backup_worker_start(job->host->loop, &options, &job->worker, err));
}

static void directory_set(struct backup_job *job, const char *relative) {
    (void)snprintf(job->directory, sizeof job->directory, "%s/%s", job->host->store->work, relative);
    job->request.directory = job->directory;
}

/* ---- uploads and maintenance ---- */

static void on_verified(void *ctx, const struct err *err) {
    struct backup_job *job = ctx;
    if (err->code || job->closed) {
        job_conclude(job, err);
        return;
    }
    job->phase = AWAITING_LEASE;
    backup_job_run(job);
}

static void upload_describe(struct backup_job *job, const char *directory, char **names, size_t count) {
    directory_set(job, directory);
    job->request.operation = OPERATION(UPLOAD);
    job->request.names = names;
    job->request.n_names = count;
    job->request.has_verify = job->request.verify = job->order->verify;
    job->request.has_read_back = job->request.read_back = job->order->read_back;
    job->request.keep = job->order->keep;
    job->request.n_keep = job->order->n_keep;
    job->tags[0] = job->tag;
    job->request.tags = job->tags;
    job->request.n_tags = ARRAY_SIZE(job->tags);
}

static int volume_upload_start(struct backup_job *job, struct err *err) {
    static char data[] = POINT_DATA, notes[] = POINT_NOTES;
    static char *names[] = {data, notes};
    job->snapshot = (struct point_export){.volumes = job->host->volumes, .on_verified = on_verified, .ctx = job};
    int rc = point_export_open(&job->snapshot, job->order->repository->role, job->order->point, err);
    if (rc) return rc;
    (void)snprintf(job->tag, sizeof job->tag, "volume=%s", job->snapshot.point->metadata->volume);
    upload_describe(job, job->snapshot.point->path, names, ARRAY_SIZE(names));
    job->phase = VERIFYING;
    return 0;
}

static int image_select(struct backup_job *job, void (*on_done)(void *ctx, const struct err *err), struct err *err) {
    const Conclave__BackupLink__Order *order = job->order;
    if (!order->digest || !image_digest_valid(order->digest))
        return err_set(err, ERR_INVALID, "the leader sent an invalid image digest");
    job->image = (struct image_transfer){.images = job->host->images,
                                         .role = order->repository->role,
                                         .digest = order->digest,
                                         .on_done = on_done,
                                         .ctx = job};
    (void)snprintf(job->tag, sizeof job->tag, "image=%s", order->digest);
    return 0;
}

static int image_upload_start(struct backup_job *job, struct err *err) {
    struct image_files files;
    int rc = image_select(job, on_verified, err);
    if (rc == 0) rc = image_export_start(&job->image, &job->arena, &files, err);
    if (rc) return rc;
    upload_describe(job, files.directory, files.names, files.count);
    job->phase = VERIFYING;
    return 0;
}

static void maintenance_start(struct backup_job *job) {
    Conclave__Backup__Request *request = &job->request;
    request->operation = OPERATION(MAINTAIN);
    request->has_prune = request->has_check_parts = request->has_check_round = true;
    request->prune = job->order->prune;
    request->keep = job->order->keep;
    request->n_keep = job->order->n_keep;
    request->check_parts = job->order->check_parts;
    request->check_round = job->order->check_round;
    job->phase = AWAITING_LEASE;
}

/* ---- image restores ---- */

static void on_imported(void *ctx, const struct err *err) {
    if (err->code == ERR_CORRUPT || err->code == ERR_PARSE)
        job_fail(ctx, FAILURE(DAMAGED), err->text);
    else
        job_conclude(ctx, err);
}

static int image_download_start(struct backup_job *job, uint64_t min_free_bytes, struct err *err) {
    int work_fd = job->host->store->work_fd;
    space_request_close(job);
    (void)snprintf(job->download, sizeof job->download, BACKUP_WORK_DIRECTORY "/image-%" PRIx64, point_id_random());
    (void)mkdirat(work_fd, BACKUP_WORK_DIRECTORY, 0700);
    if (mkdirat(work_fd, job->download, 0700) != 0) return err_sys(err, errno, "creating %s", job->download);
    directory_set(job, job->download);
    job->request.operation = OPERATION(DOWNLOAD);
    job->request.snapshot = job->order->snapshot;
    job->request.has_min_free_bytes = true;
    job->request.min_free_bytes = min_free_bytes;
    return worker_start(job, BACKUP_NO_DEADLINE, err);
}

static bool space_request_open(struct backup_job *job, uint64_t bytes) {
    int cache_fd = openat(job->host->store->work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC);
    if (cache_fd < 0) return false;
    bool opened = disk_request_open(cache_fd, bytes, DISK_OPTIONAL, &job->space);
    (void)close(cache_fd);
    if (opened) disk_request_set_requester(&job->space, (struct disk_requester){job->image.role, DISK_FOR_RESTORE});
    job->space_until_ms = clock_mono_ms() + SPACE_WAIT_MS;
    return opened;
}

/* The download and the stored image exist side by side until the import ends. */
static int space_await(struct backup_job *job, struct err *err) {
    const struct disk_room room = disk_room_of(job->host->store->work_fd);
    uint64_t needed = 2 * job->order->bytes + room.reserve;
    if (room.bytes >= needed) return image_download_start(job, room.floor, err);
    bool requested = job->space.fd >= 0 || space_request_open(job, needed);
    if (requested && !disk_request_is_rejected(&job->space) && clock_mono_ms() < job->space_until_ms) return 0;
    return err_sys(err, ENOSPC, "restoring the image requires %" PRIu64 " MB, and %" PRIu64 " MB are free",
                   needed >> 20, room.bytes >> 20);
}

/* ---- the job ---- */

static int job_start(struct backup_job *job, struct err *err) {
    const Conclave__BackupLink__Order *order = job->order;
    if (order->kind != KIND(PROBE) && !(order->repository->role && role_valid(order->repository->role)))
        return err_set(err, ERR_INVALID, "the leader sent an invalid role");
    switch (order->kind) {
    case KIND(UPLOAD_VOLUME):
        return volume_upload_start(job, err);
    case KIND(UPLOAD_IMAGE):
        return image_upload_start(job, err);
    case KIND(MAINTAIN):
        maintenance_start(job);
        return 0;
    case KIND(RESTORE_IMAGE):
        job->phase = AWAITING_SPACE;
        return image_select(job, on_imported, err);
    case KIND(PROBE):
        job->request.operation = OPERATION(PROBE);
        return worker_start(job, clock_boot_ms() + PROBE_MS, err);
    case KIND(DISCARD):
        job->request.operation = OPERATION(DISCARD);
        job->request.has_prune = job->request.prune = true;
        job->request.current_generation = order->current_generation;
        return worker_start(job, BACKUP_NO_DEADLINE, err);
    default:
        return err_set(err, ERR_INCOMPATIBLE, "the agent does not support this backup operation; upgrade it");
    }
}

void backup_job_run(struct backup_job *job) {
    struct err err = {0};
    int rc = job->phase == NEW ? job_start(job, &err) : 0;
    if (rc == 0 && job->phase == AWAITING_SPACE) rc = space_await(job, &err);
    if (rc == 0 && job->phase == AWAITING_LEASE && clock_boot_ms() < job->lease_until_ms)
        rc = worker_start(job, job->lease_until_ms, &err);
    if (rc) job_conclude(job, &err);
}

void backup_job_lease(struct backup_job *job, uint64_t until_ms) {
    if (until_ms <= job->lease_until_ms) return;
    job->lease_until_ms = until_ms;
    if (job->worker) backup_worker_extend(job->worker, until_ms);
    backup_job_run(job);
}

Conclave__BackupLink__Status *backup_job_status(struct backup_job *job) {
    return &job->status;
}

struct backup_job *backup_job_new(const struct backup_host *host, const Conclave__BackupLink__Order *order,
                                  void (*on_ended)(void *ctx), void *ctx) {
    struct backup_job *job = malloc(sizeof *job);
    if (!job) return NULL;
    *job = (struct backup_job){.host = host,
                               .on_ended = on_ended,
                               .ctx = ctx,
                               .request = CONCLAVE__BACKUP__REQUEST__INIT,
                               .space.fd = -1,
                               .status = CONCLAVE__BACKUP_LINK__STATUS__INIT};
    arena_init(&job->arena, ARENA_BYTES_MAX);
    job->order = backup_message_copy(&order->base, &job->arena);
    if (!job->order) {
        job_free(job);
        return NULL;
    }
    job->status.id = order->id;
    job->status.state = STATE(RUNNING);
    (void)snprintf(job->work_directory, sizeof job->work_directory, "%s/" BACKUP_WORK_DIRECTORY, host->store->work);
    job->request.work_directory = job->work_directory;
    job->request.repository = job->order->repository;
    job->request.has_unlock = job->request.has_incarnation = true;
    job->request.unlock = order->unlock;
    job->request.incarnation = order->incarnation;
    return job;
}

void backup_job_close(struct backup_job *job) {
    bool verifies_image = job->phase == VERIFYING && job->order->kind == KIND(UPLOAD_IMAGE);
    job->closed = true;
    if (job->phase == WORKING)
        backup_worker_cancel(job->worker);
    else if (job->phase == IMPORTING || verifies_image)
        job->image.cancelled = true;
    else if (job->phase == ENDED)
        job_free(job);
    else if (job->phase != CLEANING)
        job_end(job);
}
