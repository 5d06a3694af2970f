/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/snapshots.h"

#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "agent/host/tasks_scope.h"
#include "agent/volumes/copier.h"
#include "agent/volumes/copier/capture_protocol.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/snapshot_job.h"
#include "agent/volumes/volumes_private.h"
#include "agent/volumes/writers.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define FAILURE(name) CONCLAVE__POINT_LINK__PROGRESS__FAILURE__##name

#define SPACE_STEPS      200 /* of the disk's size */
#define RUNNING_MAX      4
#define ORDER_BYTES      (16u << 20)
#define PAUSE_MAX_MS     (UINT64_C(24) * 3600 * 1000)
#define WRITERS_WAIT_MS  30000               /* for writers that are starting */
#define HOLD_SLACK_MS    2000                /* beyond the pause limit, for a copier that hangs */
#define DEPLOYMENT_BYTES (UINT64_C(1) << 30) /* a deployment waits for at most this much shared data to be checked */

static int fail_as(struct snapshot_job *job, int failure, int rc) {
    job->failure = failure;
    return rc;
}

static uint64_t pause_limit_ms(const struct snapshot_job *job) {
    return job->order->max_pause_ms < PAUSE_MAX_MS ? job->order->max_pause_ms : PAUSE_MAX_MS;
}

/* ---- volumes ---- */

/* Each change of the secondary raises the epoch, but leaves the primary's files as they are. Only a resync could change
 * them, and the side does not serve during one. */
static bool volume_is_target(struct volume *volume, const Conclave__PointLink__Target *target) {
    struct replica_standing side;
    bool has_side = volume_side(volume, &side);
    if (target->has_epoch)
        return has_side && side.serves && side.epoch >= target->epoch && uuid_same(side.mark, target->mark.data);
    if (volume_refresh(volume, NULL) != 0 || volume_is_superseded(volume) || volume->load) return false;
    const struct volume_precondition expected = {EXPECT(MARK), target->mark.data, target->generation};
    return volume_judge(&volume->state, &expected) < VOLUME_IS_MISSING;
}

static int item_check(struct snapshot_job *job, const struct snapshot_item *item) {
    const Conclave__PointLink__Target *target = item->order->volume;
    bool compares = job->state == SNAPSHOT_RUNNING && !target->has_epoch;
    if (volume_is_target(item->volume, target) &&
        (!compares || directory_is(&item->volume->state.directory, &item->directory)))
        return 0;
    return fail_as(job, FAILURE(INTERRUPTED),
                   err_set(&job->error, ERR_CLOSED, "the volume %.50s %s on %.40s; see `conclave volume show %.50s`",
                           target->name, target->has_epoch ? "is no longer served" : "was moved, replaced or removed",
                           job->owner->options.hostname, target->name));
}

static int items_check(struct snapshot_job *job) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < job->count; i++)
        rc = item_check(job, &job->items[i]);
    return rc;
}

/* ---- space ---- */

static bool job_replaces(const struct snapshot_job *job, const Conclave__Points__Point *point) {
    if (job->order->cause != CONCLAVE__POINTS__CAUSE__SCHEDULE || point->cause != job->order->cause) return false;
    for (size_t i = 0; point->kind == CONCLAVE__POINTS__KIND__SNAPSHOT && i < job->count; i++) {
        const Conclave__PointLink__Target *target = job->items[i].order->volume;
        if (point->mark.len == target->mark.len && uuid_same(point->mark.data, target->mark.data) &&
            !strcmp(point->volume, target->name) && !strcmp(point->role, target->role))
            return true;
    }
    return false;
}

/* The first attempt evicts only what has a successor, because it may still succeed with the previous snapshot. */
bool snapshots_replace(const struct volumes *v, const Conclave__Points__Point *point) {
    for (const struct snapshot_job *job = v->snapshots; job; job = job->next)
        if (job->state == SNAPSHOT_RUNNING && job->frees_previous && job_replaces(job, point)) return true;
    return false;
}

/* Whether the job may have the point's space instead of sharing its files. */
static bool job_may_free(const struct snapshot_job *job, const struct stored_point *point) {
    return job_replaces(job, point->metadata) || points_is_spare(job->owner->points, point->metadata);
}

static bool is_scheduled(const struct stored_point *point) {
    return point->metadata->cause == CONCLAVE__POINTS__CAUSE__SCHEDULE;
}

/* The free space means nothing while files are being copied or deleted. A small change is not worth a report. */
void snapshots_space_update(struct volumes *v) {
    struct points *p = v->points;
    bool is_changing = !queue_empty(&p->restores) || p->measuring || background_is_deleting(v->background);
    for (const struct snapshot_job *job = v->snapshots; job; job = job->next)
        is_changing |= job->state == SNAPSHOT_RUNNING;
    if (is_changing && p->snapshot_space) return;

    const struct disk_room room = disk_room_of(v->options.store->work_fd);
    uint64_t bytes = room.bytes + v->options.store->cached_bytes;
    for (size_t i = 0; i < p->count; i++)
        if (p->table[i]->on_work_disk && is_scheduled(p->table[i])) bytes += p->table[i]->metadata->own_bytes;
    for (size_t i = 0; p->orders && i < p->orders->n_duplicates; i++) {
        const struct stored_point *point = points_find(v, p->orders->duplicates[i]);
        if (point && point->on_work_disk && !is_scheduled(point)) bytes += point->metadata->own_bytes;
    }
    bytes = bytes > room.reserve ? bytes - room.reserve : 1;
    if (MAX(bytes, p->snapshot_space) - MIN(bytes, p->snapshot_space) > room.total_bytes / SPACE_STEPS ||
        !p->snapshot_space)
        p->snapshot_space = bytes;
}

/* ---- writers ---- */

static void hold_release(struct snapshot_job *job) {
    if (!job->held_ms) return;
    job->held_ms = 0;
    job->released_ms = clock_mono_ms();
    for (size_t i = 0; i < job->count; i++)
        writers_hold(job->items[i].volume, false);
    if (!job->owner->closing) claims_grant(job->owner);
}

static bool hold_is_overdue(const struct snapshot_job *job) {
    bool has_writers = false;
    for (size_t i = 0; i < job->count; i++)
        has_writers |= job->items[i].volume->writers > 0;
    return has_writers && job->held_ms && clock_mono_ms() - job->held_ms > pause_limit_ms(job) + HOLD_SLACK_MS;
}

static void groups_send(struct snapshot_job *job, const void *groups, size_t count) {
    const uint32_t head = (uint32_t)count;
    copier_write(job->copier, (const uint8_t *)&head, sizeof head);
    copier_write(job->copier, groups, count * sizeof(struct capture_group));
}

/* Only one job pauses at a time, because a task may write the volumes of several. */
static int writers_send(struct snapshot_job *job) {
    bool holds = job->incoming.event == CAPTURE_HOLD_WRITERS;
    struct buf groups;
    int rc = 0;
    for (const struct snapshot_job *other = job->owner->snapshots; holds && other; other = other->next)
        if (other->held_ms) return 0;
    buf_init(&groups, CAPTURE_GROUPS_MAX * sizeof(struct capture_group));
    for (size_t i = 0; rc == 0 && i < job->count; i++)
        rc = writers_list(job->items[i].volume, &groups, &job->error);
    if (rc == 0) {
        for (size_t i = 0; holds && i < job->count; i++)
            writers_hold(job->items[i].volume, true);
        job->held_ms = holds ? clock_mono_ms() : 0;
        job->asked_ms = 0;
        groups_send(job, groups.data, groups.len / sizeof(struct capture_group));
    }
    buf_done(&groups);
    if (rc == 0 || (rc == ERR_BUSY && clock_mono_ms() - job->asked_ms < WRITERS_WAIT_MS)) return 0;
    return fail_as(job, rc == ERR_BUSY ? FAILURE(INTERRUPTED) : FAILURE(NOT_FREEZABLE), rc);
}

/* ---- ending ---- */

static void job_release(struct snapshot_job *job) {
    if (job->copier) copier_stop(job->copier);
    job->copier = NULL;
    hold_release(job);
    for (struct snapshot_item *item = job->items; item < job->items + job->count && item->volume; item++) {
        if (job->state != SNAPSHOT_DONE) points_unstage(item->volume, item->order->point);
        if (item->previous) item->previous->pins--;
        item->volume->capturing = false;
        item->volume->refs--;
        *item = (struct snapshot_item){.order = item->order};
    }
}

static void job_end(struct snapshot_job *job, int rc) {
    const char *name = job->count ? job->items[0].order->volume->name : "";
    job->state = rc ? SNAPSHOT_FAILED : SNAPSHOT_DONE;
    job_release(job);
    if (rc)
        log_event(LOG_WARN, "volume_snapshot_failed", "volume=%s %s", name, job->error.text);
    else
        log_event(LOG_INFO, "volume_snapshot_taken", "volume=%s volumes=%zu pause_us=%" PRIu64, name, job->count,
                  job->copied.pause_us);
}

/* Returns the item's point only if this job has created it. */
static struct stored_point *published(const struct snapshot_job *job, size_t index) {
    struct stored_point *point = points_find(job->owner, job->items[index].order->point);
    bool ours =
        point && point->metadata->kind == CONCLAVE__POINTS__KIND__SNAPSHOT && point->metadata->job == job->order->job;
    return ours ? point : NULL;
}

/* The volumes share one instant, so a job cannot keep only some of its points. */
static int published_delete(const struct snapshot_job *job, struct err *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < job->count; i++) {
        struct stored_point *point = published(job, i);
        if (point && point->pins) return err_set(err, ERR_BUSY, "the snapshot was interrupted; try again");
        if (point) rc = points_delete(job->owner, point, err);
    }
    return rc;
}

static int item_publish(struct snapshot_job *job, const struct snapshot_item *item) {
    Conclave__Points__Point point = CONCLAVE__POINTS__POINT__INIT;
    point.id = item->order->point;
    point.kind = CONCLAVE__POINTS__KIND__SNAPSHOT;
    point.cause = job->order->cause;
    point.role = item->order->volume->role;
    point.volume = item->order->volume->name;
    point.has_mark = point.has_bytes = point.has_own_bytes = point.has_pause_us = point.has_job = true;
    point.mark = item->order->volume->mark;
    point.wall_ms = job->copied.wall_ms;
    point.bytes = item->size.bytes;
    point.own_bytes = item->size.own_bytes;
    point.pause_us = job->copied.pause_us;
    point.job = job->order->job;
    point.origin = item->order->origin;
    return points_publish(item->volume, &point, &job->error);
}

static int job_publish(struct snapshot_job *job) {
    int rc = 0;
    CHECK(job->copied.event == CAPTURE_COPIED && job->sealed == job->count);
    for (size_t i = 0; rc == 0 && i < job->count; i++)
        rc = item_publish(job, &job->items[i]);
    if (rc) (void)published_delete(job, NULL);
    return rc;
}

/* ---- the copier ---- */

static int report_take(struct snapshot_job *job, const struct capture_report *report) {
    switch (report->event) {
    case CAPTURE_LIST_WRITERS:
    case CAPTURE_HOLD_WRITERS:
        job->asked_ms = clock_mono_ms();
        return writers_send(job);
    case CAPTURE_COPIED:
        if (!job->held_ms && job->released_ms <= report->resumed_ms)
            return fail_as(job, FAILURE(INTERRUPTED),
                           err_set(&job->error, ERR_BUSY, "a task started writing during the snapshot; try again"));
        job->copied = *report;
        hold_release(job);
        break;
    case CAPTURE_ABANDONED:
        hold_release(job);
        break;
    case CAPTURE_SEALED:
        CHECK(job->sealed < job->count);
        job->items[job->sealed++].size = report->size;
        break;
    case CAPTURE_FAILED:
        job->failure = report->failure;
        break;
    }
    return 0;
}

static void on_data(void *ctx, const uint8_t *data, size_t len) {
    struct snapshot_job *job = ctx;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < len; i++) {
        ((uint8_t *)&job->incoming)[job->incoming_len++] = data[i];
        job->incoming_len %= sizeof job->incoming;
        if (job->incoming_len == 0) rc = report_take(job, &job->incoming);
    }
    if (rc == 0) return;
    job_end(job, rc);
    volumes_report(job->owner);
}

static void on_written(void *ctx) {
    (void)ctx;
}

/* A snapshot pins the previous one, with which it shares files. Without that base, it can have its space instead. */
static void job_restart_without_previous(struct snapshot_job *job) {
    job_release(job);
    job->state = SNAPSHOT_WAITING;
    job->frees_previous = true;
    job->failure = 0;
    job->incoming_len = job->sealed = 0;
    job->asked_ms = 0;
    job->copied = (struct capture_report){0};
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct snapshot_job *job = ctx;
    job->copier = NULL;
    int rc = items_check(job);
    if (rc == 0 && job->failure == FAILURE(NO_SPACE) && !job->frees_previous) {
        job_restart_without_previous(job);
        background_run(job->owner->background);
        snapshots_run(job->owner);
        volumes_report(job->owner);
        return;
    }
    if (rc == 0 && status != COPIER_DONE) {
        if (status == COPIER_CUT && !job->failure) job->failure = FAILURE(INTERRUPTED);
        rc = err_set(&job->error, ERR_IO, "%s%s", why,
                     job->failure == FAILURE(NO_SPACE) ? "; free disk space on the machine, and try again" : "");
    }
    job_end(job, rc ? rc : job_publish(job));
    snapshots_run(job->owner);
    volumes_report(job->owner);
}

/* ---- starting ---- */

static int item_prepare(struct snapshot_job *job, struct snapshot_item *item) {
    struct volume *volume = volume_get(job->owner, item->order->volume->role, item->order->volume->name);
    if (!volume) return err_set(&job->error, ERR_NOMEM, "the agent is out of memory");
    if (volume->capturing) return err_set(&job->error, ERR_INVALID, "the volume %.100s is listed twice", volume->name);
    item->volume = volume;
    volume->capturing = true;
    volume->refs++;
    int rc = item_check(job, item);
    if (rc) return rc;
    volume->is_scheduled |= job->order->cause == CONCLAVE__POINTS__CAUSE__SCHEDULE;
    item->directory = volume->state.directory;
    item->previous = points_latest_snapshot(volume);
    if (item->previous && job->frees_previous && job_may_free(job, item->previous)) item->previous = NULL;
    if (item->previous) item->previous->pins++;
    int fd = points_stage(volume, item->order->point, &job->error);
    if (fd >= 0) (void)close(fd);
    return fd < 0 ? fd : 0;
}

static void item_send(struct snapshot_job *job, const struct snapshot_item *item) {
    const Conclave__PointLink__Target *target = item->order->volume;
    const char *boot = job->owner->options.store->boot_id;
    struct replica_standing side = {.run = ""};
    if (target->has_epoch) CHECK(volume_side(item->volume, &side));
    const uint64_t history[] = {hash64_of(boot, strlen(boot)), hash64_of(target->mark.data, target->mark.len),
                                target->generation, target->has_epoch ? side.epoch + 1 : 0};
    struct capture_volume message = {.place = item->volume->place, .history = hash64_of(history, sizeof history)};
    (void)snprintf(message.run, sizeof message.run, "%s", side.run);
    (void)point_path(item->volume->place.parent, POINT_NEW_PREFIX, item->order->point, message.staged);
    if (item->previous) memcpy(message.previous, item->previous->path, sizeof message.previous);
    copier_write(job->copier, (const uint8_t *)&message, sizeof message);
}

static int job_start(struct snapshot_job *job) {
    static const struct copier_events events = {.data = on_data, .written = on_written, .ended = on_ended};
    const struct volumes_options *o = &job->owner->options;
    bool deploys = job->order->cause == CONCLAVE__POINTS__CAUSE__DEPLOYMENT;
    const struct capture_request request = {pause_limit_ms(job), deploys ? DEPLOYMENT_BYTES : UINT64_MAX, job->count,
                                            !job->frees_previous};
    const struct disk_requester requester = {job->count ? job->items[0].order->volume->role : NULL,
                                             deploys ? DISK_FOR_RESTORE : DISK_FOR_SNAPSHOT};
    int work_fd = o->store->work_fd, rc = published_delete(job, &job->error);
    for (size_t i = 0; rc == 0 && i < job->count; i++)
        rc = item_prepare(job, &job->items[i]);
    if (rc == 0)
        rc =
            copier_start(o->loop, work_fd, requester, COPIER_CAPTURE, work_fd, &events, job, &job->copier, &job->error);
    if (rc) return rc;
    job->state = SNAPSHOT_RUNNING;
    copier_write(job->copier, (const uint8_t *)&request, sizeof request);
    for (size_t i = 0; i < job->count; i++)
        item_send(job, &job->items[i]);
    _Static_assert(sizeof o->scope->dirs[0] == sizeof(struct capture_group), "the paths are sent as they are");
    groups_send(job, o->scope->dirs, o->scope->n);
    return 0;
}

/* The last attempt waits for deletions, because a large file can take seconds to release any of its space. */
static bool job_may_start(const struct snapshot_job *job) {
    unsigned running = 0;
    if (job->frees_previous && background_is_deleting(job->owner->background)) return false;
    for (const struct snapshot_job *other = job->owner->snapshots; other; other = other->next)
        running += other->state == SNAPSHOT_RUNNING;
    for (size_t i = 0; i < job->count; i++) {
        const Conclave__PointLink__Target *target = job->items[i].order->volume;
        const struct volume *volume = volume_get(job->owner, target->role, target->name);
        if (volume && volume->capturing) return false;
    }
    return job->owner->recovered && running < RUNNING_MAX;
}

static int job_advance(struct snapshot_job *job) {
    if (job->state == SNAPSHOT_WAITING) return job_may_start(job) ? job_start(job) : 0;
    if (job->state != SNAPSHOT_RUNNING) return 0;
    if (hold_is_overdue(job)) hold_release(job);
    int rc = items_check(job);
    return rc == 0 && job->asked_ms ? writers_send(job) : rc;
}

void snapshots_run(struct volumes *v) {
    for (struct snapshot_job *job = v->snapshots; job; job = job->next) {
        int rc = job_advance(job);
        if (rc) job_end(job, rc);
    }
}

/* ---- orders ---- */

static void job_free(struct snapshot_job *job) {
    job_release(job);
    arena_done(&job->arena);
    free(job);
}

/* A job whose points all exist was finished by an earlier agent process. */
static struct snapshot_job *job_new(struct volumes *v, const Conclave__PointLink__SnapshotOrder *order) {
    struct snapshot_job *job = calloc(1, sizeof *job + order->n_items * sizeof *job->items);
    if (!job) return NULL;
    job->owner = v;
    arena_init(&job->arena, ORDER_BYTES);
    uint8_t *packed = arena_alloc(&job->arena, protobuf_c_message_get_packed_size(&order->base));
    size_t len = packed ? protobuf_c_message_pack(&order->base, packed) : 0;
    if (packed) job->order = conclave__point_link__snapshot_order__unpack(&job->arena.allocator, len, packed);
    if (!job->order) {
        job_free(job);
        return NULL;
    }
    job->count = order->n_items;
    job->state = SNAPSHOT_DONE;
    for (size_t i = 0; i < job->count; i++) {
        job->items[i].order = job->order->items[i];
        if (!published(job, i)) job->state = SNAPSHOT_WAITING;
    }
    return job;
}

void snapshot_orders_take(struct volumes *v, Conclave__PointLink__SnapshotOrder *const *orders, size_t n) {
    struct snapshot_job **link = &v->snapshots;
    while (*link) {
        struct snapshot_job *job = *link;
        bool ordered = false;
        for (size_t i = 0; i < n; i++)
            ordered |= orders[i]->job == job->order->job;
        if (ordered) {
            link = &job->next;
            continue;
        }
        *link = job->next;
        job_free(job);
    }
    for (size_t i = 0; i < n; i++) {
        if (!snapshot_job_find(v, orders[i]->job)) *link = job_new(v, orders[i]);
        if (*link) link = &(*link)->next;
    }
    snapshots_run(v);
}
