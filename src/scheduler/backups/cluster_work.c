/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/cluster_work.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "backup/manifest.h"
#include "backup/worker.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/lease.h"
#include "consensus/log/disk_file.h"
#include "scheduler/backups/state_worker.h"
#include "scheduler/node/backup_secrets.h"
#include "scheduler/node/keyring.h"

#define RESULT_ARENA_MAX    (256u << 20)
#define RENEW_MS            2000
#define SNAPSHOT_RETRY_MS   10000
#define SNAPSHOT_TIMEOUT_MS 600000
#define UNPACK_SLICE        1000 /* volumes in one tick */
#define FILES_MAX           4

typedef Conclave__Backup__Request Request;

void cluster_work_init(struct cluster_work *work, struct backup_context *context) {
    *work = (struct cluster_work){.context = context};
    arena_init(&work->arena, RESULT_ARENA_MAX);
}

void cluster_work_clear(struct cluster_work *work) {
    backup_worker_stop(work->worker);
    backup_reconciler_clear(&work->reconciler);
    arena_done(&work->arena);
    cluster_work_init(work, work->context);
}

/* ---- starting the worker ---- */

static void on_result(void *ctx, const Conclave__Backup__Result *result) {
    struct cluster_work *work = ctx;
    work->worker = NULL;
    work->packed.data = arena_alloc(&work->arena, conclave__backup__result__get_packed_size(result));
    if (work->packed.data) work->packed.len = conclave__backup__result__pack(result, work->packed.data);
}

/* Does nothing if `path` is NULL. */
static void file_add(Request *request, const char *name, const char *path, struct arena *arena) {
    Conclave__Backup__File *file = ARENA_MESSAGE(arena, Conclave__Backup__File, CONCLAVE__BACKUP__FILE__INIT);
    if (!file || !request->files || !path) return;
    file->name = (char *)name;
    file->path = arena_strndup(arena, path, strlen(path));
    request->files[request->n_files++] = file;
}

/* The file on the disk is not copied, because it may receive a staged key at any time. */
static void keys_file_add(Request *request, const struct keyring *ring, struct arena *arena) {
    Conclave__Backup__File *file = ARENA_MESSAGE(arena, Conclave__Backup__File, CONCLAVE__BACKUP__FILE__INIT);
    char *text = arena_alloc(arena, KEYS_TEXT_BYTES);
    if (!file || !text || !request->files) return;
    keyring_export(ring, text);
    file->name = (char *)BACKUP_FILE_SECRET_KEY;
    file->has_content = true;
    file->content = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    request->files[request->n_files++] = file;
}

/* The state is passed as a descriptor, because the master may replace its snapshot file at any time. */
static void write_request_fill(struct cluster_work *work, Request *request) {
    const struct master_config *config = work->context->lead->config;
    char path[PATH_MAX];
    request->operation = WORKER_OPERATION(WRITE);
    request->files = arena_alloc(&work->arena, FILES_MAX * sizeof(void *));
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", BACKUP_WORKER_FD);
    file_add(request, BACKUP_FILE_STATE, path, &work->arena);
    keys_file_add(request, work->context->lead->keyring, &work->arena);
    file_add(request, BACKUP_FILE_CA, config->tls.ca, &work->arena);
    file_add(request, BACKUP_FILE_CA_KEY, config->ca_key, &work->arena);
}

static void retain_request_fill(struct cluster_work *work, const struct backup_repository *r, Request *request) {
    const struct backup_target *target = state_backup_target(work->context->lead->state);
    Conclave__Backup__Retention *keep =
        ARENA_MESSAGE(&work->arena, Conclave__Backup__Retention, CONCLAVE__BACKUP__RETENTION__INIT);
    if (!keep) return;
    keep->has_daily = keep->has_weekly = keep->has_monthly = keep->has_last = true;
    keep->daily = target->keep_daily;
    keep->weekly = target->keep_weekly;
    keep->monthly = target->keep_monthly;
    keep->last = target->keep_last;
    work->checks = backup_target_is_claimed(target) && backup_check_is_due(r, clock_wall_ms());
    request->operation = WORKER_OPERATION(RETAIN);
    request->retention = keep;
    request->has_pack_volumes = request->pack_volumes = true;
    request->has_prune = true;
    request->prune = backup_target_is_claimed(target) && !target->append_only && !target->adopts_pins;
    request->has_list_kept = request->list_kept = target->adopts_pins;
    request->has_check_parts = request->has_check_round = work->checks;
    request->check_parts = BACKUP_CHECK_PARTS;
    request->check_round = r->checks;
}

static int worker_start(struct cluster_work *work, const struct backup_repository *r, struct err *err) {
    const struct leader *lead = work->context->lead;
    Request request = CONCLAVE__BACKUP__REQUEST__INIT;
    struct backup_worker_options options = {
        .request = &request, .deadline_ms = work->deadline_ms, .on_result = on_result, .ctx = work};
    char cluster[33], directory[PATH_MAX];
    request.repository = backup_repository_open(keyring_keys(lead->keyring), state_backup_target(lead->state),
                                                CLUSTER_REPOSITORY, &work->arena, err);
    if (!request.repository) return ERR_IO;
    hex16_text(state_cluster_id(lead->state), cluster);
    (void)snprintf(directory, sizeof directory, "%s/" DISK_BACKUP_DIRECTORY, lead->config->replica.data_dir);
    request.work_directory = directory;
    request.cluster = cluster;
    request.has_incarnation = true;
    request.incarnation = backups_incarnation(lead->state);
    request.has_unlock = true;
    /* Until the first manifest of a restored cluster, a lock may belong to the original, which may be pruning. */
    request.unlock = r->unlock && !state_backup_target(lead->state)->unclaimed;
    if (r->work == BACKUP_WORK(WRITE)) {
        write_request_fill(work, &request);
        options.command = STATE_WORKER_COMMAND;
        options.fds = &work->context->parts->kept.file.fd;
        options.fd_count = 1;
    } else {
        retain_request_fill(work, r, &request);
    }
    if (work->arena.error) return err_set(err, ERR_NOMEM, "out of memory");
    return backup_worker_start(work->context->parts->loop, &options, &work->worker, err);
}

/* The replica takes a snapshot when it applies its next entry, so an empty command follows the request. */
static void snapshot_request(struct cluster_work *work, uint64_t now_ms) {
    if (now_ms < work->snapshot_ms) return;
    work->snapshot_ms = now_ms + SNAPSHOT_RETRY_MS;
    replica_snapshot_wanted(work->context->lead->replica, work->index);
    backups_propose(work->context, COMMAND(request_record, ));
}

static void start_step(struct cluster_work *work, const struct backup_repository *r, uint64_t now_ms) {
    struct err err;
    if (r->work == BACKUP_WORK(WRITE) && work->context->parts->kept.file.row.index < work->index) {
        if (now_ms < work->begun_ms + SNAPSHOT_TIMEOUT_MS)
            snapshot_request(work, now_ms);
        else
            backups_fail(work->context, r, BACKUP_WORK_FAILURE(OTHER),
                         "cannot write a snapshot of the state: check the master's disk");
        return;
    }
    if (clock_boot_ms() >= work->deadline_ms) return;
    work->started = true;
    if (worker_start(work, r, &err)) backups_fail(work->context, r, BACKUP_WORK_FAILURE(OTHER), err.text);
}

/* ---- recording the result ---- */

static Conclave__Log__ClusterBackup *backup_of_entry(const Conclave__Backup__Entry *entry, struct arena *arena) {
    Conclave__Log__ClusterBackup *backup =
        ARENA_MESSAGE(arena, Conclave__Log__ClusterBackup, CONCLAVE__LOG__CLUSTER_BACKUP__INIT);
    if (!backup) return NULL;
    backup->snapshot = entry->snapshot;
    backup->incarnation = entry->incarnation;
    backup->index = entry->index;
    backup->wall_ms = entry->wall_ms;
    backup->volumes = entry->volumes;
    backup->images = entry->images;
    backup->bytes = entry->bytes;
    return backup;
}

static void success_propose(struct cluster_work *work, const struct backup_repository *r, struct arena *arena) {
    const Conclave__Backup__Result *result = work->result;
    Conclave__Log__ClusterBackup *backups[CLUSTER_BACKUPS_MAX];
    struct backup_end end;
    backup_end_make(work->context->lead->state, r, 0, NULL, &end);
    end.command.has_checked = end.command.checked = work->checks;
    end.command.backups = backups;
    for (size_t i = 0; i < result->n_entries && end.command.n_backups < CLUSTER_BACKUPS_MAX; i++) {
        bool is_new = result->snapshot && !strcmp(result->entries[i]->snapshot, result->snapshot);
        if (is_new || r->work == BACKUP_WORK(RETAIN))
            backups[end.command.n_backups++] = backup_of_entry(result->entries[i], arena);
    }
    if (!arena->error) backups_release(work->context, r, &end);
}

/* Decoding all volumes at once would hold the state thread for too long. Returns false if the arena is full. */
static bool volumes_unpack(Conclave__Backup__Result *result, struct arena *arena) {
    if (!result->n_volumes) result->volumes = arena_alloc(arena, result->n_packed_volumes * sizeof(void *));
    if (!result->volumes) return false;
    for (unsigned n = 0; n < UNPACK_SLICE && result->n_volumes < result->n_packed_volumes; n++) {
        const ProtobufCBinaryData packed = result->packed_volumes[result->n_volumes];
        Conclave__Backup__Volume *volume = conclave__backup__volume__unpack(&arena->allocator, packed.len, packed.data);
        if (!volume) return false;
        result->volumes[result->n_volumes++] = volume;
    }
    return true;
}

static void result_step(struct cluster_work *work, const struct backup_repository *r, struct arena *arena) {
    struct backup_context *context = work->context;
    Conclave__Log__BackupInventory inventory;
    if (!work->result) {
        if (work->packed.data)
            work->result =
                conclave__backup__result__unpack(&work->arena.allocator, work->packed.len, work->packed.data);
        if (!work->result) backups_fail(context, r, BACKUP_WORK_FAILURE(OTHER), "the backup worker returned no result");
    } else if (work->result->has_failure) {
        backups_fail(context, r, work->result->failure, work->result->error);
    } else if (work->result->n_volumes < work->result->n_packed_volumes) {
        if (!volumes_unpack(work->result, &work->arena))
            backups_fail(context, r, BACKUP_WORK_FAILURE(OTHER), "out of memory");
    } else if (r->work == BACKUP_WORK(RETAIN) && !work->reconciler.done) {
        CHECK(work->result->n_volumes == work->result->n_packed_volumes); /* a partial list would expire backups */
        if (backup_reconciler_step(&work->reconciler, context->lead->state, work->result, arena, &inventory))
            backups_propose(context, COMMAND_OF(backup_inventory, &inventory));
    } else if (work->reconciler.unrecorded) {
        backups_fail(context, r, BACKUP_WORK_FAILURE(OTHER),
                     "the cluster cannot record all backups at the target, so it prunes none: lower the retention with "
                     "conclave backup setup");
    } else {
        success_propose(work, r, arena);
    }
}

/* ---- the lease ---- */

static void on_granted(void *ctx, const struct backup_repository *r, uint64_t asked_ms) {
    struct cluster_work *work = ctx;
    if (r->lease != work->lease) return;
    work->deadline_ms = lease_until_ms(asked_ms, clock_boot_ms(), BACKUP_LEASE_MS);
    if (work->worker) backup_worker_extend(work->worker, work->deadline_ms);
}

void cluster_work_tick(struct cluster_work *work, uint64_t now_ms) {
    const struct leader *lead = work->context->lead;
    const struct backup_repository *r = state_backup_repository(lead->state, CLUSTER_REPOSITORY);
    const uint64_t lease = r && r->term == lead->term ? r->lease : 0; /* an earlier leader's must expire */
    struct arena arena;
    if (lease != work->lease) {
        cluster_work_clear(work);
        work->lease = lease;
        work->begun_ms = now_ms;
        work->index = state_applied_index(lead->state);
    }
    if (!r || !lease) return;
    if (now_ms >= work->renew_ms) {
        work->renew_ms = now_ms + RENEW_MS;
        backups_renew(work->context, (struct lease_request){lease, clock_boot_ms(), on_granted, work});
    }
    bool is_wanted = backup_lease_is_wanted(lead->state, r);
    if (work->worker && !is_wanted) backup_worker_cancel(work->worker);
    if (work->worker || work->context->proposals) return;
    if (!is_wanted) {
        backups_fail(work->context, r, BACKUP_WORK_FAILURE(EXPIRED), NULL);
    } else if (!work->started) {
        start_step(work, r, now_ms);
    } else {
        arena_init(&arena, BACKUPS_ARENA_MAX);
        result_step(work, r, &arena);
        arena_done(&arena);
    }
}
