/* SPDX-License-Identifier: Apache-2.0
 * Reports the restore points, and the progress of snapshots and restores, to the leader. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "agent/volumes/mirror_failures.h"
#include "agent/volumes/point_space.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/restore.h"
#include "agent/volumes/snapshot_job.h"
#include "wire/protobuf.h"

#define LISTED_MAX       CONCLAVE__POINT_LINK__REPORT__LIMIT__POINTS_MAX
#define LISTED_BYTES_MAX (768u << 10)
#define REPORT_BYTES_MAX (4u << 20)
#define ERROR_BYTES_MAX  300

static int newest_first(const void *a, const void *b) {
    const Conclave__Points__Point *x = *(Conclave__Points__Point *const *)a, *y = *(Conclave__Points__Point *const *)b;
    if (x->wall_ms != y->wall_ms) return x->wall_ms > y->wall_ms ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

/* If there are too many, the oldest are left out, because the leader has seen them before. */
static void points_list(const struct points *p, Conclave__PointLink__Report *report) {
    size_t bytes = 0;
    for (size_t i = 0; i < p->count; i++)
        report->points[i] = p->table[i]->metadata;
    qsort(report->points, p->count, sizeof *report->points, newest_first);
    while (report->n_points < MIN(p->count, (size_t)LISTED_MAX) && bytes < LISTED_BYTES_MAX)
        bytes += protobuf_c_message_get_packed_size(&report->points[report->n_points++]->base);
    report->has_incomplete = report->incomplete = p->incomplete || report->n_points < p->count;
}

/* An error may quote a file name, which need not be UTF-8. */
static char *error_copy(const char *error, struct arena *arena) {
    char *copy = error ? arena_strndup(arena, error, strnlen(error, ERROR_BYTES_MAX)) : NULL;
    for (char *at = copy; at && *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    return copy;
}

static void job_add(Conclave__PointLink__Report *report, Conclave__PointLink__Progress *job, struct arena *arena) {
    job->error = error_copy(job->error, arena);
    report->jobs[report->n_jobs++] = arena_message(arena, sizeof *job, job);
}

static void snapshots_progress(const struct volumes *v, uint64_t job, Conclave__PointLink__Progress *ret) {
    const struct snapshot_job *found = snapshot_job_find(v, job);
    if (found && found->state == SNAPSHOT_DONE) ret->state = CONCLAVE__POINT_LINK__PROGRESS__STATE__DONE;
    if (found && found->state != SNAPSHOT_FAILED) return;
    ret->state = CONCLAVE__POINT_LINK__PROGRESS__STATE__FAILED;
    ret->has_failure = true;
    ret->failure = found && found->failure ? (Conclave__PointLink__Progress__Failure)found->failure
                                           : CONCLAVE__POINT_LINK__PROGRESS__FAILURE__OTHER;
    ret->error = (char *)(uintptr_t)(found ? found->error.text : "the agent is out of memory");
}

static void jobs_list(struct volumes *v, Conclave__PointLink__Report *report, struct arena *arena) {
    const struct points *p = v->points;
    if (!p->orders) return;
    report->jobs = arena_alloc(arena, (p->orders->n_snapshots + p->orders->n_restores) * sizeof *report->jobs);
    if (!report->jobs) return;
    for (size_t i = 0; i < p->orders->n_snapshots; i++) {
        Conclave__PointLink__Progress job = CONCLAVE__POINT_LINK__PROGRESS__INIT;
        job.job = p->orders->snapshots[i]->job;
        job.state = CONCLAVE__POINT_LINK__PROGRESS__STATE__RUNNING;
        snapshots_progress(v, job.job, &job);
        job_add(report, &job, arena);
    }
    for (const struct queue *at = p->restores.next; at != &p->restores; at = at->next) {
        Conclave__PointLink__Progress job = QUEUE_ENTRY(at, struct restore, in_all)->progress;
        job_add(report, &job, arena);
    }
}

static void mirrors_list(const struct volumes *v, Conclave__PointLink__Report *report, struct arena *arena) {
    const struct points *p = v->points;
    const size_t count = p->orders_current ? MIN(p->orders->n_mirrors, (size_t)LISTED_MAX) : 0;
    report->mirrors = arena_alloc(arena, count * sizeof *report->mirrors);
    for (size_t i = 0; report->mirrors && i < count; i++) {
        Conclave__PointLink__MirrorProgress progress = CONCLAVE__POINT_LINK__MIRROR_PROGRESS__INIT;
        progress.point = p->orders->mirrors[i]->point->id;
        progress.error = error_copy(mirror_error(v, p->orders->mirrors[i]), arena);
        report->mirrors[report->n_mirrors++] = arena_message(arena, sizeof progress, &progress);
    }
}

static bool report_send(struct volumes *v, const Conclave__PointLink__Report *report) {
    struct buf packed;
    buf_init(&packed, REPORT_BYTES_MAX);
    bool sent = protobuf_print(&report->base, &packed) == 0;
    if (sent) {
        struct hash128 hash = hash128_of(packed.data, packed.len);
        sent = hash128_equal(hash, v->points->reported) || v->options.send_points(v->options.ctx, report) == 0;
        if (sent) v->points->reported = hash;
    }
    buf_done(&packed);
    return sent;
}

bool points_report(struct volumes *v) {
    struct points *p = v->points;
    Conclave__PointLink__Report report = CONCLAVE__POINT_LINK__REPORT__INIT;
    struct arena arena;
    if (v->level < POINTS_LEVEL) return true;
    arena_init(&arena, REPORT_BYTES_MAX);
    report.points = arena_alloc(&arena, p->count * sizeof *report.points);
    if (report.points) points_list(p, &report);
    jobs_list(v, &report, &arena);
    if (v->level >= MIRRORS_LEVEL) point_space_describe(v, &arena, &report);
    mirrors_list(v, &report, &arena);
    report.evicted = p->evicted;
    report.n_evicted = MIN(p->evicted_total, (size_t)POINTS_EVICTED_MAX);
    report.has_reflinks = true;
    report.reflinks = p->reflinks;
    report.has_snapshot_space = p->snapshot_space != 0;
    report.snapshot_space = p->snapshot_space;
    bool sent = !arena.error && report_send(v, &report);
    arena_done(&arena);
    return sent;
}
