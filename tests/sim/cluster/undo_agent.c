/* SPDX-License-Identifier: Apache-2.0
 * An agent's restore points in memory. Each order takes time and may fail. A crash loses the progress, but not the
 * points or a half-restored directory. */
#include <stdlib.h>
#include <string.h>

#include "agent/link/hello.h"
#include "agent/volumes/volumes.h"
#include "backups/offsite.h"
#include "base/check.h"
#include "base/clock.h"
#include "scheduler/planner/volume_job_plan.h"
#include "operations/upkeep.h"
#include "undo.h"

#define WORK_MAX 64

typedef Conclave__PointLink__RestoreOrder RestoreOrder;

struct order_work {
    Conclave__PointLink__Progress progress;
    uint64_t end_us;
    bool ordered;
};

struct point_keeper {
    struct cluster *c;
    struct undo *undo;
    struct shelf *shelf;
    const struct volumes_options *options;
    Conclave__PointLink__Orders *orders; /* NULL: none */
    struct order_work work[WORK_MAX];
    unsigned work_count;
    bool linked, has_news;
};

/* ---- points ---- */

struct stored_point *stored_point_find(struct undo *undo, uint64_t id) {
    for (unsigned i = undo->point_count; i-- > 0;)
        if (undo->points[i].message->id == id) return &undo->points[i];
    return undo->offsite == NULL ? NULL : offsite_point_find(undo->offsite, id);
}

static struct directory *directory_of(const struct point_keeper *k, const Conclave__PointLink__Target *target) {
    return &k->shelf->directories[kept_name(target->name)];
}

/* `point` needs its ID, kind, cause, volume, job and origin. */
static void point_store(struct point_keeper *k, Conclave__Points__Point point) {
    struct directory *d = &k->shelf->directories[kept_name(point.volume)];
    uint8_t packed[1024];
    point.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&conclave__points__point__descriptor);
    point.role = "*";
    point.mark = (ProtobufCBinaryData){16, d->state.mark.id};
    point.wall_ms = clock_wall_ms();
    point.has_mark = point.has_job = true;
    CHECK(k->undo->point_count < STORED_POINTS_MAX && conclave__points__point__get_packed_size(&point) < sizeof packed);
    k->undo->points[k->undo->point_count++] = (struct stored_point){
        .message = conclave__points__point__unpack(NULL, conclave__points__point__pack(&point, packed), packed),
        .shelf = k->shelf,
        .content = d->content,
        .created_us = k->c->now_us};
    k->has_news = true;
    cluster_say(k->c, k->shelf->machine->h, "point " POINT_ID_FORMAT " of %s has content %u", point.id, point.volume,
                d->content);
}

void point_keeper_discard(struct point_keeper *k, enum name name) {
    const struct directory *d = &k->shelf->directories[name];
    const Conclave__PointLink__Removal *removal = NULL;
    CHECK(k->orders != NULL); /* they precede the order to remove the volume */
    for (size_t i = 0; i < k->orders->n_removals; i++)
        if (kept_name(k->orders->removals[i]->name) == name) removal = k->orders->removals[i];
    if (!k->orders->trash || (removal != NULL && removal->purge)) {
        undo_judge_directory_deletion(k->c, d);
        return;
    }
    point_store(k, (Conclave__Points__Point){.id = k->undo->point_count + 1,
                                             .kind = POINT_KIND(TRASH),
                                             .cause = POINT_CAUSE(REMOVAL),
                                             .volume = (char *)kept_names[name],
                                             .origin = removal == NULL ? NULL : removal->origin});
}

/* ---- orders ---- */

/* Returns the work of an order while it is running, and otherwise NULL. */
static struct order_work *work_of(struct point_keeper *k, uint64_t job, const RestoreOrder *restore) {
    struct order_work *w = k->work;
    while (w < k->work + k->work_count && (w->progress.job != job || (restore && (w->progress.item != restore->item ||
                                                                                  w->progress.step != restore->step))))
        w++;
    if (w == k->work + k->work_count) {
        CHECK(k->work_count++ < WORK_MAX);
        conclave__point_link__progress__init(&w->progress);
        w->progress.job = job;
        w->progress.has_item = w->progress.has_step = restore != NULL;
        if (restore != NULL) {
            w->progress.item = restore->item;
            w->progress.step = restore->step;
        }
        w->end_us = k->c->now_us + rng_between(&k->c->rng, 0, cluster_chance(k->c, 200) ? 1500 : 200) * MS;
        k->has_news = true;
    }
    w->ordered = true;
    return w->progress.state == JOB_PROGRESS(RUNNING) ? w : NULL;
}

static void work_end(struct point_keeper *k, struct order_work *w, bool succeeded) {
    w->progress.state = succeeded ? JOB_PROGRESS(DONE) : JOB_PROGRESS(FAILED);
    w->progress.error = succeeded ? NULL : "no space left on device";
    k->has_news = true;
}

/* In mode n, the first backup after healing must succeed. */
static bool fails_by_chance(const struct point_keeper *k, unsigned permille) {
    return (k->undo->offsite == NULL || k->undo->ambushes) && cluster_chance(k->c, permille);
}

static bool has_target(const struct point_keeper *k, const Conclave__PointLink__Target *target) {
    return directory_lives(directory_of(k, target), target->mark.data);
}

static void snapshot_run(struct point_keeper *k, const Conclave__PointLink__SnapshotOrder *o) {
    struct order_work *w = work_of(k, o->job, NULL);
    if (w == NULL || k->c->now_us < w->end_us) return;
    bool exists = stored_point_find(k->undo, o->items[0]->point) != NULL, possible = !fails_by_chance(k, 100);
    for (size_t i = 0; i < o->n_items; i++)
        possible &= has_target(k, o->items[i]->volume);
    for (size_t i = 0; i < o->n_items && possible && !exists; i++) {
        if (directory_of(k, o->items[i]->volume)->torn)
            cluster_red(k->c, "restores_are_whole", "a snapshot captures half-restored data");
        point_store(k, (Conclave__Points__Point){.id = o->items[i]->point,
                                                 .kind = POINT_KIND(SNAPSHOT),
                                                 .cause = o->cause,
                                                 .volume = o->items[i]->volume->name,
                                                 .job = o->job,
                                                 .origin = o->items[i]->origin});
    }
    work_end(k, w, exists || possible);
}

/* Another agent's point can be fetched only while that agent has the same token. */
static bool source_is_served(const struct point_keeper *k, const RestoreOrder *o, const struct stored_point *source) {
    const struct point_keeper *server = source->shelf->keeper;
    if (source->shelf == k->shelf) return true;
    if (shelf_lost(source->shelf) || !source->shelf->machine->h->up || server->orders == NULL || !o->has_token)
        return false;
    for (size_t i = 0; i < server->orders->n_sources; i++)
        if (memcmp(server->orders->sources[i]->token.data, o->token.data, 16) == 0) return true;
    return false;
}

static void install_begin(struct point_keeper *k, const RestoreOrder *o, const struct stored_point *source) {
    struct directory *d = directory_of(k, o->volume);
    if (has_target(k, o->volume)) {
        point_store(k, (Conclave__Points__Point){.id = o->replaced,
                                                 .kind = POINT_KIND(REPLACED),
                                                 .cause = POINT_CAUSE(RESTORE),
                                                 .volume = o->volume->name,
                                                 .job = o->job,
                                                 .origin = o->origin});
    } else {
        if (!o->creates || d->content != 0)
            cluster_red(k->c, "data_is_recoverable", "a restore overwrites another volume");
        *d = (struct directory){.state = {.entry = ENTRY_FILLED, .marked = true}};
        random_bytes(d->state.directory.stamp, sizeof d->state.directory.stamp);
        d->state.mark = (struct volume_mark){
            .phase = MARK_KEPT, .generation = o->volume->generation, .directory = d->state.directory, .role = "*"};
        memcpy(d->state.mark.id, o->volume->mark.data, 16);
    }
    d->content = source->content;
    d->installed_by = o->job;
    d->torn = true;
    cluster_say(k->c, k->shelf->machine->h, "job %" PRIu64 " installs content %u in %s", o->job, d->content,
                o->volume->name);
}

static void restore_run(struct point_keeper *k, const RestoreOrder *o) {
    struct order_work *w = work_of(k, o->job, o);
    struct directory *d = directory_of(k, o->volume);
    if (w == NULL) return;
    const struct stored_point *source = stored_point_find(k->undo, o->point);
    if (o->step != RESTORE_STEP(PREPARE) && directory_in_use(k->c->world->kept, k->shelf, kept_name(o->volume->name)))
        return;
    if (o->step == RESTORE_STEP(INSTALL) && d->installed_by != o->job) install_begin(k, o, source);
    if (k->c->now_us < w->end_us) return;
    if (o->step == RESTORE_STEP(INSTALL)) {
        d->torn = false;
        work_end(k, w, true);
    } else if (o->snapshot != NULL && !offsite_judge_download(k->c, source)) {
        work_end(k, w, false);
    } else if (o->snapshot != NULL || source_is_served(k, o, source)) {
        bool fits = o->creates ? d->content == 0 : has_target(k, o->volume);
        work_end(k, w, fits && !source->deleted && !fails_by_chance(k, 20));
    }
}

void point_keeper_run(struct point_keeper *k) {
    unsigned kept = 0;
    if (k == NULL || k->orders == NULL) return;
    for (size_t i = 0; i < k->orders->n_snapshots; i++)
        snapshot_run(k, k->orders->snapshots[i]);
    for (size_t i = 0; i < k->orders->n_restores; i++)
        restore_run(k, k->orders->restores[i]);
    for (size_t i = 0; i < k->orders->n_deletions; i++) {
        struct stored_point *point = stored_point_find(k->undo, k->orders->deletions[i]);
        if (point->deleted) continue;
        undo_judge_point_deletion(k->c, point);
        point->deleted = k->has_news = true;
    }
    for (unsigned i = 0; i < k->work_count; i++) {
        k->has_news |= !k->work[i].ordered;
        if (!k->work[i].ordered) continue;
        k->work[kept] = k->work[i];
        k->work[kept++].ordered = false;
    }
    k->work_count = kept;
}

/* ---- the link ---- */

static void orders_set(struct point_keeper *k, Conclave__PointLink__Orders *orders) {
    conclave__point_link__orders__free_unpacked(k->orders, NULL);
    k->orders = orders;
}

void point_keeper_take(struct point_keeper *k, const uint8_t *payload, size_t len) {
    Conclave__PointLink__Orders *orders = conclave__point_link__orders__unpack(NULL, len, payload);
    CHECK(k != NULL && orders != NULL);
    if (k->options->obeys(k->options->ctx, orders->fence) && k->linked)
        orders_set(k, orders);
    else
        conclave__point_link__orders__free_unpacked(orders, NULL);
}

bool point_keeper_report(struct point_keeper *k) {
    static Conclave__Points__Point *points[STORED_POINTS_MAX];
    Conclave__PointLink__Progress *jobs[WORK_MAX];
    Conclave__PointLink__Report report = CONCLAVE__POINT_LINK__REPORT__INIT;
    if (k == NULL || !k->linked || !k->has_news) return true;
    for (const struct stored_point *p = k->undo->points; p < k->undo->points + k->undo->point_count; p++)
        if (p->shelf == k->shelf && !p->deleted) points[report.n_points++] = p->message;
    for (unsigned i = 0; i < k->work_count; i++)
        jobs[report.n_jobs++] = &k->work[i].progress;
    report.points = points;
    report.jobs = jobs;
    k->has_news = k->options->send_points(k->options->ctx, &report) != 0;
    return !k->has_news;
}

/* Restored masters abandon their jobs, so the agent completes an installation by itself when it first meets them. */
void point_keeper_link(struct point_keeper *k, bool is_up) {
    if (k == NULL) return;
    k->linked = k->has_news = is_up;
    orders_set(k, NULL);
    for (enum name name = 0; is_up && name < NAME_COUNT; name++)
        if (k->shelf->directories[name].installed_by <= k->undo->abandoned_last)
            k->shelf->directories[name].torn = false;
}

struct point_keeper *point_keeper_open(struct shelf *shelf, const struct volumes_options *options) {
    struct cluster *c = shelf->machine->h->c;
    struct point_keeper *k = malloc(sizeof *k); /* left to the end of the run */
    CHECK(k != NULL);
    *k = (struct point_keeper){.c = c, .undo = c->world->kept->undo, .shelf = shelf, .options = options};
    return k;
}

/* The agents of all other modes have no restore points, like those of release 0.4.0. */
__typeof__(hello_make) __real_hello_make, __wrap_hello_make;
int __wrap_hello_make(const struct agent_profile *profile, const struct store *store, const struct engine *engine,
                      bool watch_only, struct buf *ret) {
    size_t start = ret->len;
    int rc = __real_hello_make(profile, store, engine, watch_only, ret);
    if (rc != 0 || cluster_keeps_points(shim_host->c)) return rc;
    Conclave__Link__Hello *hello = conclave__link__hello__unpack(NULL, ret->len - start, ret->data + start);
    CHECK(hello != NULL);
    hello->capabilities &= ~(uint64_t)CAPABILITY_KEEPS_POINTS;
    if (shim_host->c->upkeep != NULL) upkeep_version_mark(shim_host, hello->version);
    ret->len = start + conclave__link__hello__pack(hello, ret->data + start);
    conclave__link__hello__free_unpacked(hello, NULL);
    return 0;
}
