/* SPDX-License-Identifier: Apache-2.0
 * A worker locks its repository, changes it one snapshot at a time, and unlocks it. It can die between any two steps,
 * and then leaves its lock behind. Like the real one, it dies with its parent, and shortly after its deadline. */
#include <stdlib.h>
#include <string.h>

#include "agent_jobs.h"
#include "backup/retention.h"
#include "backup/worker.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/lease.h"
#include "offsite.h"
#include "scheduler/node/kept_snapshot.h"
#include "scheduler/planner/backup_manifest.h"

#define OPERATION(name) CONCLAVE__BACKUP__OPERATION__##name

#define TICK_US    (100 * MS)
#define STATES_MAX 256

struct backup_worker {
    struct backup_worker *next;
    struct host *host;
    unsigned life;
    struct backup_worker_options options;
    const Conclave__Backup__Request *request;
    Conclave__Backup__Result result;
    enum { WORKER_LOCKING, WORKER_CHANGING, WORKER_UNLOCKING, WORKER_ENDED } phase;
    uint64_t step_us, kill_ms;
    bool has_lock, is_cancelled;
    struct state_backup state; /* what a WRITE uploads */
};

static void *allocate(const struct cluster *c, size_t bytes) {
    void *memory = arena_alloc(&offsite_of(c)->arena, bytes);
    CHECK(memory != NULL);
    return memory;
}

static void id_draw(char ret[BACKUP_SNAPSHOT_DIGITS + 1]) {
    uint8_t bytes[32];
    random_bytes(bytes, sizeof bytes);
    hex16_text(bytes, ret);
    hex16_text(bytes + 16, ret + 32);
}

struct stored_point *offsite_point_find(const struct offsite *o, uint64_t id) {
    for (struct volume_backup *b = o->volumes; b != NULL; b = b->next)
        if (backup_point_id(b->id) == id) return &b->point;
    return NULL;
}

Conclave__Points__Point *storage_local_point(struct machine *m, uint64_t id) {
    const struct stored_point *point = stored_point_find(m->h->c->world->kept->undo, id);
    return point != NULL && point->shelf == shelf_of(m) && !point->deleted ? point->message : NULL;
}

bool storage_is_reachable(const struct cluster *c) {
    return c->now_us >= offsite_of(c)->unreachable_until_us;
}

/* ---- the master's snapshot file; restore.c does not allow real snapshots ---- */

__typeof__(replica_snapshot_wanted) __real_replica_snapshot_wanted, __wrap_replica_snapshot_wanted;
__typeof__(kept_snapshot_follow) __real_kept_snapshot_follow, __wrap_kept_snapshot_follow;

void __wrap_replica_snapshot_wanted(struct replica *replica, uint64_t index) {
    if (shim_host->c->cfg.mode == MODE_BACKUPS)
        offsite_of(shim_host->c)->files[host_place(shim_host)].wanted_index = index;
    else
        __real_replica_snapshot_wanted(replica, index);
}

void __wrap_kept_snapshot_follow(struct kept_snapshot *kept, uv_loop_t *loop, uint64_t index) {
    struct host *h = shim_host;
    if (h->c->cfg.mode != MODE_BACKUPS) {
        __real_kept_snapshot_follow(kept, loop, index);
        return;
    }
    struct offsite *o = offsite_of(h->c);
    struct state_file *file = &o->files[host_place(h)];
    if (kept->file.row.index >= file->wanted_index || h->applied < file->wanted_index || h->applied != h->entry_index)
        return;
    kept->file.row.index = h->applied;
    file->content.manifest =
        backup_message_copy(&backup_manifest_make(h->state, clock_wall_ms(), &o->arena)->base, &o->arena);
    if (h->c->world->restore.planned) restore_save(h->state, &file->content.state);
}

/* ---- locks ---- */

static bool is_alive(const struct backup_worker *w) {
    return w->phase != WORKER_ENDED && w->host->up && w->host->life == w->life &&
           shim_now_us(w->host) / MS < time_add(w->options.deadline_ms, w->kill_ms);
}

static bool is_writer(const struct backup_worker *w) {
    return w->request->operation != OPERATION(LIST);
}

static bool is_exclusive(const struct backup_worker *w) {
    return w->request->prune || w->request->check_parts > 0;
}

static bool share_repository(const struct backup_worker *a, const struct backup_worker *b) {
    return (a->request->repository->role == NULL) == (b->request->repository->role == NULL);
}

/* restic removes the lock of a dead process on its own host, and any lock after 30 minutes. Restored masters wait for
 * that, and the model spares them the wait. */
static bool lock_is_stale(const struct backup_worker *holder, const struct backup_worker *w) {
    return !is_alive(holder) && (holder->host == w->host || holder->request->incarnation < w->request->incarnation);
}

static bool lock_take(struct backup_worker *w) {
    const Conclave__Backup__Operation operation = w->request->operation;
    const bool needs_lock = is_exclusive(w) || operation == OPERATION(UPLOAD) || operation == OPERATION(WRITE);
    for (struct backup_worker *other = offsite_of(w->host->c)->workers; other != NULL; other = other->next) {
        if (!other->has_lock || !share_repository(w, other)) continue;
        if (w->request->unlock || lock_is_stale(other, w)) {
            other->has_lock = false;
            w->host->c->struck[STRIKE_LOCK_REMOVED] = true;
        } else if (needs_lock && (is_exclusive(w) || is_exclusive(other))) {
            return false;
        }
    }
    w->has_lock = needs_lock;
    return true;
}

/* ---- the repository of the volumes ---- */

static void volume_upload(struct backup_worker *w) {
    struct cluster *c = w->host->c;
    struct volume_backup *backup = allocate(c, sizeof *backup);
    const uint64_t point = strtoull(strrchr(w->request->directory, '/') + 1, NULL, 10);
    *backup = (struct volume_backup){.next = offsite_of(c)->volumes,
                                     .point = *stored_point_find(c->world->kept->undo, point)};
    backup->point.deleted = false; /* an export pins its point */
    id_draw(backup->id);
    offsite_of(c)->volumes = backup;
    w->result.snapshot = backup->id;
    cluster_say(c, w->host, "STORAGE has backup %.12s of %s with content %u", backup->id, backup->point.message->volume,
                backup->point.content);
}

static void absent_find(struct backup_worker *w) {
    w->result.absent = allocate(w->host->c, w->request->n_keep * sizeof(char *));
    for (size_t i = 0; i < w->request->n_keep; i++)
        if (offsite_point_find(offsite_of(w->host->c), backup_point_id(w->request->keep[i]))->deleted)
            w->result.absent[w->result.n_absent++] = w->request->keep[i];
}

/* Returns whether it has deleted a backup. */
static bool volume_prune(const struct backup_worker *w) {
    for (struct volume_backup *b = offsite_of(w->host->c)->volumes; b != NULL; b = b->next) {
        bool is_kept = false;
        for (size_t i = 0; i < w->request->n_keep; i++)
            is_kept |= strcmp(w->request->keep[i], b->id) == 0;
        if (is_kept || b->point.deleted) continue;
        b->point.deleted = true;
        cluster_say(w->host->c, w->host, "STORAGE loses backup %.12s", b->id);
        return true;
    }
    return false;
}

/* ---- the cluster repository ---- */

static void state_write(struct backup_worker *w) {
    struct offsite *o = offsite_of(w->host->c);
    struct state_backup *backup = &w->state;
    id_draw(backup->id);
    conclave__backup__entry__init(&backup->entry);
    backup->entry.snapshot = w->result.snapshot = backup->id;
    backup->entry.cluster = backup->manifest->cluster;
    backup->entry.incarnation = backup->manifest->incarnation;
    backup->entry.index = backup->manifest->index;
    backup->entry.wall_ms = backup->manifest->wall_ms;
    backup->entry.volumes = backup->manifest->n_volumes;
    backup->next = o->states;
    o->states = backup;
    cluster_say(w->host->c, w->host, "STORAGE has manifest %.12s of entry %" PRIu64 " with %zu volumes", backup->id,
                backup->entry.index, backup->manifest->n_volumes);
}

static void entries_list(struct backup_worker *w) {
    Conclave__Backup__Result *result = &w->result;
    result->entries = allocate(w->host->c, STATES_MAX * sizeof(void *));
    result->n_entries = 0;
    for (struct state_backup *b = offsite_of(w->host->c)->states; b != NULL; b = b->next) {
        CHECK(result->n_entries < STATES_MAX);
        if (!b->deleted) result->entries[result->n_entries++] = &b->entry;
    }
    backup_entries_sort(result->entries, result->n_entries);
}

static bool is_listed(const Conclave__Backup__Result *result, const struct state_backup *backup) {
    for (size_t i = 0; i < result->n_entries; i++)
        if (result->entries[i] == &backup->entry) return true;
    return false;
}

static void volume_list(struct backup_worker *w, Conclave__Backup__Volume *volume) {
    Conclave__Backup__Result *result = &w->result;
    for (size_t i = 0; i < result->n_packed_volumes; i++)
        if (memmem(result->packed_volumes[i].data, result->packed_volumes[i].len, volume->snapshot,
                   BACKUP_SNAPSHOT_DIGITS) != NULL)
            return;
    CHECK(result->n_packed_volumes < STATES_MAX);
    ProtobufCBinaryData *packed = &result->packed_volumes[result->n_packed_volumes++];
    packed->data = allocate(w->host->c, conclave__backup__volume__get_packed_size(volume));
    packed->len = conclave__backup__volume__pack(volume, packed->data);
}

static void states_select(struct backup_worker *w) {
    Conclave__Backup__Result *result = &w->result;
    entries_list(w);
    result->n_entries = backup_retention_select(w->request->retention, result->entries, result->n_entries);
    result->packed_volumes = allocate(w->host->c, STATES_MAX * sizeof *result->packed_volumes);
    for (const struct state_backup *b = offsite_of(w->host->c)->states; b != NULL; b = b->next)
        for (size_t i = 0; is_listed(result, b) && i < b->manifest->n_volumes; i++)
            volume_list(w, b->manifest->volumes[i]);
}

/* Returns whether it has deleted a manifest. */
static bool state_prune(const struct backup_worker *w) {
    for (struct state_backup *b = offsite_of(w->host->c)->states; b != NULL; b = b->next) {
        if (b->deleted || is_listed(&w->result, b)) continue;
        b->deleted = true;
        cluster_say(w->host->c, w->host, "STORAGE loses manifest %.12s", b->id);
        return true;
    }
    return false;
}

/* ---- backup/worker.h ---- */

static void worker_end(struct backup_worker *w, Conclave__Backup__Failure failure, const char *error) {
    w->phase = WORKER_ENDED;
    w->result.has_failure = error != NULL;
    w->result.failure = failure;
    w->result.error = (char *)error;
    cluster_say(w->host->c, w->host, "WORKER %d ends: %s", w->request->operation, error == NULL ? "ok" : error);
    if (w->options.on_result != NULL) w->options.on_result(w->options.ctx, &w->result);
}

/* Returns whether more changes may follow. */
static bool change_make(struct backup_worker *w) {
    switch (w->request->operation) {
    case OPERATION(UPLOAD):
        volume_upload(w);
        return false;
    case OPERATION(MAINTAIN):
        return w->request->prune && volume_prune(w);
    case OPERATION(RETAIN):
        return w->request->prune && state_prune(w);
    case OPERATION(WRITE):
        state_write(w);
        entries_list(w);
        return false;
    default:
        CHECK(!is_writer(w));
        entries_list(w);
        return false;
    }
}

static void step_plan(struct backup_worker *w) {
    static const enum strike strikes[] = {[OPERATION(UPLOAD)] = STRIKE_AT_UPLOAD,
                                          [OPERATION(WRITE)] = STRIKE_AT_MANIFEST,
                                          [OPERATION(RETAIN)] = STRIKE_AT_RETENTION,
                                          [OPERATION(MAINTAIN)] = STRIKE_AT_PRUNE};
    struct cluster *c = w->host->c;
    const bool is_cut_off = c->cut[0][host_place(w->host)] || c->cut[1][host_place(w->host)];
    const bool is_slow = offsite_of(c)->is_slow && cluster_chance(c, is_cut_off ? 500 : 30);
    w->step_us = c->now_us + rng_below(&c->rng, is_slow ? 2 * BACKUP_LEASE_MS : 200) * MS;
    if (is_writer(w)) offsite_ambush(w->host, strikes[w->request->operation]);
}

static void step_run(struct backup_worker *w) {
    if (!storage_is_reachable(w->host->c)) {
        worker_end(w, BACKUP_WORK_FAILURE(UNREACHABLE), "the target is unreachable");
    } else if (w->phase == WORKER_CHANGING) {
        if (!change_make(w)) w->phase = WORKER_UNLOCKING;
        offsite_judge_storage(w->host->c);
    } else if (w->phase == WORKER_UNLOCKING) {
        w->has_lock = false;
        worker_end(w, BACKUP_WORK_FAILURE(OTHER), NULL);
    } else if (lock_take(w)) {
        if (w->request->operation == OPERATION(RETAIN)) states_select(w);
        if (w->request->n_keep > 0) absent_find(w);
        w->phase = WORKER_CHANGING;
    } else {
        worker_end(w, BACKUP_WORK_FAILURE(LOCKED), "the repository is locked");
    }
    step_plan(w);
}

static void worker_tick(void *ctx) {
    struct backup_worker *w = ctx;
    if (!is_alive(w)) {
        w->host->c->struck[STRIKE_WORKER_EXPIRED] |= !w->is_cancelled;
        worker_end(w, BACKUP_WORK_FAILURE(EXPIRED), "the operation was canceled, or its lease expired");
    } else if (w->host->c->now_us >= w->step_us) {
        step_run(w);
    }
    if (w->phase != WORKER_ENDED) world_soon(w->host, TICK_US, worker_tick, w);
}

/* Leases do not exclude the writers of masters that a restore has replaced. */
static void writers_judge(const struct backup_worker *w) {
    for (const struct backup_worker *other = w->next; is_writer(w) && other != NULL; other = other->next)
        if (is_writer(other) && share_repository(w, other) && is_alive(other) &&
            other->request->incarnation == w->request->incarnation)
            cluster_red(w->host->c, "one_backup_writer", "%s starts restic while it still runs on %s", w->host->name,
                        other->host->name);
}

int backup_worker_start(struct uv_loop_s *loop, const struct backup_worker_options *options, struct backup_worker **ret,
                        struct err *err) {
    struct host *h = shim_host;
    struct offsite *o = offsite_of(h->c);
    struct backup_worker *w = allocate(h->c, sizeof *w);
    (void)loop;
    (void)err;
    *w = (struct backup_worker){.next = o->workers,
                                .host = h,
                                .life = h->life,
                                .options = *options,
                                .request = backup_message_copy(&options->request->base, &o->arena),
                                .result = CONCLAVE__BACKUP__RESULT__INIT,
                                .kill_ms = rng_below(&h->c->rng, LEASE_KILL_MS)};
    if (w->request->operation == OPERATION(WRITE)) w->state = o->files[host_place(h)].content;
    *ret = o->workers = w;
    cluster_say(h->c, h, "WORKER %d starts, unlock=%d", w->request->operation, w->request->unlock);
    writers_judge(w);
    step_plan(w);
    world_soon(h, TICK_US, worker_tick, w);
    return 0;
}

void backup_worker_extend(struct backup_worker *worker, uint64_t deadline_ms) {
    if (clock_boot_ms() < worker->options.deadline_ms && deadline_ms > worker->options.deadline_ms)
        worker->options.deadline_ms = deadline_ms;
}

void backup_worker_cancel(struct backup_worker *worker) {
    worker->is_cancelled = true;
    if (clock_boot_ms() < worker->options.deadline_ms) worker->options.deadline_ms = clock_boot_ms();
}

void backup_worker_stop(struct backup_worker *worker) {
    if (worker == NULL) return;
    backup_worker_cancel(worker);
    worker->options.on_result = NULL;
}
