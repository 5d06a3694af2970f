/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/points/client.h"

#include <strings.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "cli/image/words.h"
#include "cli/service/stack_client.h"
#include "cli/service/wait.h"
#include "cli/term/interrupt.h"

#define POLL_MS     50
#define PROGRESS_MS 3000

const char *role_argument(struct service_client *c, const char *role) {
    return strcmp(role, "*") ? word_format(&c->arena, " --role %s", role) : "";
}

static int error_explain(struct service_client *c, int rc) {
    if (rc == 0 || !revisions_unsupported(c)) return rc;
    return err_with_cause(
        &c->err, ERR_CAUSE_LEVEL_TOO_LOW,
        err_set(&c->err, ERR_EXISTS, "snapshots and the trash require feature level 5; see conclave upgrade check"));
}

/* ---- restore points ---- */

bool point_row_is_backup(const PointRow *point) {
    return !strcmp(point->kind, "backup");
}

int points_require(struct service_client *c) {
    return error_explain(c, service_get(c, API(list_restore_points, NULL, .limit = 1)));
}

int points_get(struct service_client *c, const struct volume_query *q, struct arena *arena, PointList **ret) {
    const char *machine = volume_machine_filter(c, q->machine, arena);
    const struct api_call *call = API(list_restore_points, ret, .limit = UINT32_MAX, .name = q->name, .role = q->role,
                                      .source = q->source, .machine = machine);
    return error_explain(c, service_get_in(c, call, arena));
}

int points_of_volume(struct service_client *c, const struct volume_query *q, PointList **ret) {
    if (!*q->name) return err_set(&c->err, ERR_INVALID, "the volume name is empty; see conclave volume history");
    int rc = points_get(c, q, &c->arena, ret);
    if (rc) return rc;
    const PointList *list = *ret;
    if (list->n_points == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "volume %.60s has no restore points%s%.60s; see conclave volume history",
                       q->name, q->machine ? " on " : "", q->machine ? q->machine : "");
    for (size_t i = 1; i < list->n_points; i++)
        if (strcmp(list->points[i]->role, list->points[0]->role) != 0)
            return err_set(&c->err, ERR_EXISTS,
                           "roles %.40s and %.40s both have restore points of %.60s; select one with --role",
                           list->points[0]->role, list->points[i]->role, q->name);
    return 0;
}

int point_find(struct service_client *c, const struct volume_query *q, const char *id, PointRow **ret) {
    PointList *list = NULL;
    int rc = points_get(c, q, &c->arena, &list);
    *ret = NULL;
    for (size_t i = 0; rc == 0 && i < list->n_points; i++) {
        PointRow *point = list->points[i];
        bool matches = !strncasecmp(point->id, id, strlen(id)) || (point->name && !strcmp(point->name, id));
        if (!matches || strcmp(point->volume, q->name) != 0) continue;
        if (*ret)
            return err_set(&c->err, ERR_EXISTS, "'%.20s' matches restore points %s and %s; specify the whole ID", id,
                           (*ret)->id, point->id);
        *ret = point;
    }
    if (rc || *ret) return rc;
    return err_set(&c->err, ERR_NOT_FOUND,
                   "volume %.60s has no restore point '%.20s'; see conclave volume history (the IDs in conclave backup "
                   "ls are those of whole clusters)",
                   q->name, id);
}

/* ---- jobs ---- */

bool volume_job_is_running(const VolumeJob *job) {
    return !strcmp(job->state, "running");
}

/* Prints the progress unless it equals `last`, which is then updated. */
static void progress_report(const VolumeJob *job, char *last, size_t size) {
    char line[512], copied[24];
    const char *phase = job->phase ? job->phase : "in progress";
    if (job->reason)
        (void)snprintf(line, sizeof line, "%.20s: %.400s", phase, job->reason);
    else if (job->copied_bytes)
        (void)snprintf(line, sizeof line, "%.20s, %s copied", phase, size_text(job->copied_bytes, copied));
    else
        (void)snprintf(line, sizeof line, "%.20s", phase);
    if (strcmp(line, last) != 0) stack_report("%s: %s", job->kind, line);
    (void)snprintf(last, size, "%s", line);
}

void volume_job_progress_print(struct service_client *c, const char *id, char *last, size_t size) {
    const VolumeJob *job = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    if (service_get_in(c, API(get_volume_job, &job, .job = id), &arena) == 0 && volume_job_is_running(job))
        progress_report(job, last, size);
    arena_done(&arena);
}

static int job_follow(struct service_client *c, const char *id, uint64_t wait_ms) {
    uint64_t begun_ms = clock_mono_ms(), reported_ms = begun_ms;
    char last[512] = "";
    interrupt_catch();
    for (; !interrupted() && (!wait_ms || clock_mono_ms() - begun_ms < wait_ms); interrupt_sleep_ms(POLL_MS)) {
        const VolumeJob *job = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_get_in(c, API(get_volume_job, &job, .job = id), &arena);
        bool running = rc == 0 && volume_job_is_running(job);
        if (running && clock_mono_ms() - reported_ms >= PROGRESS_MS) {
            progress_report(job, last, sizeof last);
            reported_ms = clock_mono_ms();
        }
        arena_done(&arena);
        if (!running) return rc;
    }
    return 0;
}

int volume_job_await(struct service_client *c, const char *id, uint64_t wait_ms, VolumeJob **ret) {
    *ret = NULL;
    int rc = job_follow(c, id, wait_ms);
    if (interrupted()) {
        stack_report("the snapshot or restore continues in the background; see conclave volume history");
        return EXIT_INTERRUPTED;
    }
    if (rc == 0) rc = service_get(c, API(get_volume_job, ret, .job = id));
    if (rc) return err_wrap(&c->err, "the result is unknown (see conclave volume history)");
    const VolumeJob *job = *ret;
    if (!strcmp(job->state, "done")) return 0;
    if (job->reason) stack_report("%s", job->reason); /* It may be too long for an error's text. */
    if (volume_job_is_running(job))
        return err_set(&c->err, ERR_IO, "the %s has not finished, and continues in the background", job->kind);
    if (job->committed)
        return err_set(&c->err, ERR_IO, "the restore has failed while replacing the data; see conclave volume ls");
    return err_set(&c->err, ERR_IO, "the %s has failed; no data was changed", job->kind);
}

void restored_volumes_print(const struct service_client *c, const VolumeJob *job) {
    char time[32];
    for (size_t i = 0; i < job->n_volumes; i++) {
        const Conclave__PointApi__JobVolume *v = job->volumes[i];
        service_say(c, "%s on %s: restored to %.19sZ (restore point %s)", v->name, v->machine,
                    wall_text(v->data_wall_ms, time), v->point);
    }
    (void)fflush(stdout);
    for (size_t i = 0; i < job->n_notes; i++)
        stack_report("warning: %s", job->notes[i]);
}

static bool job_has_volume(const VolumeJob *job, const char *name) {
    for (size_t i = 0; i < job->n_volumes; i++)
        if (!strcmp(job->volumes[i]->name, name)) return true;
    return false;
}

/* A volume lists its readers only while they run, and only a stack's services list their volumes. */
static bool uses_restored_volume(const ServiceRow *service, const VolumeJob *job, const VolumeList *volumes) {
    for (size_t i = 0; i < service->n_volumes; i++)
        if (job_has_volume(job, service->volumes[i])) return true;
    for (size_t i = 0; i < volumes->n_volumes; i++) {
        const VolumeRow *v = volumes->volumes[i];
        for (size_t k = 0; k < v->n_users; k++)
            if (v->users[k]->exists && !strcmp(v->users[k]->service, service->name) && job_has_volume(job, v->name))
                return true;
    }
    return false;
}

static bool should_run(const ServiceRow *service) {
    bool has_ended = !strcmp(service->status, "finished") || !strcmp(service->status, "failed");
    return service->count && !service->stopped && !has_ended && strcmp(service->status, "removing") != 0;
}

int restored_users_await(struct service_client *c, const VolumeJob *job, uint64_t wait_ms) {
    ServiceView *all = NULL;
    VolumeList *volumes = NULL;
    size_t count = 0;
    int rc = service_get(c, API(list_services, &all, .limit = SERVICE_ROWS_MAX, .role = job->role));
    if (rc == 0) rc = volumes_get(c, &(struct volume_query){.role = job->role}, &c->arena, &volumes);
    if (rc) return rc;
    struct awaited *users = arena_alloc(&c->arena, (all->n_services + 1) * sizeof *users);
    CHECK(users);
    for (size_t i = 0; i < all->n_services; i++) {
        const ServiceRow *s = all->services[i];
        if (should_run(s) && s->ready < s->count && uses_restored_volume(s, job, volumes))
            users[count++] = (struct awaited){s->name, s->version, .count_only = !strcmp(s->phase, "paused")};
    }
    c->omits_rows = true;
    rc = count ? service_wait(c, &(struct waiting){.ms = wait_ms}, users, count) : 0;
    if (rc == 1) stack_report("the data was restored, but not all services that use it are ready; see conclave ps");
    return rc;
}

/* ---- snapshots ---- */

bool volume_row_has_data(const VolumeRow *volume) {
    if (!volume->current || volume->persistent || *volume->name == '/') return false;
    return strcmp(volume->state, "new") != 0 && strcmp(volume->state, "missing") != 0;
}

static void snapshot_report(const struct service_client *c, const VolumeJob *job) {
    bool spans_machines = false;
    for (size_t i = 0; i < job->n_volumes; i++) {
        const Conclave__PointApi__JobVolume *v = job->volumes[i];
        char size[24], pause[32];
        service_say(c, "%s on %s: snapshot %s taken (%s, paused for %s)", v->name, v->machine, v->point,
                    size_text(v->bytes, size), duration_text((int64_t)((v->pause_us + 999) / 1000), pause));
        spans_machines |= strcmp(job->volumes[0]->machine, v->machine) != 0;
    }
    if (spans_machines) stack_report("note: volumes on different machines are not captured at the same instant");
}

void snapshot_result_print(struct service_client *c, const char *id) {
    const VolumeJob *job = NULL;
    if (service_get(c, API(get_volume_job, &job, .job = id)) == 0) snapshot_report(c, job);
}

int snapshot_take(struct service_client *c, const struct snapshot_request *request, VolumeJob **ret) {
    Conclave__PointApi__Snapshot body = CONCLAVE__POINT_API__SNAPSHOT__INIT;
    const Conclave__PointApi__Changed *started = NULL;
    *ret = NULL;
    body.volumes = arena_alloc(&c->arena, request->count * sizeof *body.volumes);
    CHECK(body.volumes);
    for (; body.n_volumes < request->count; body.n_volumes++)
        body.volumes[body.n_volumes] = request->volumes[body.n_volumes]->number;
    body.has_max_pause_ms = request->max_pause_ms != 0;
    body.max_pause_ms = request->max_pause_ms;
    body.has_ticket = request->ticket != 0;
    body.ticket = request->ticket;
    body.stack = (char *)request->stack;
    body.has_temporary = body.temporary = request->temporary;
    int rc = error_explain(c, service_post(c, API_BODY(create_volume_snapshot, &body, &started), NULL));
    if (rc == 0) rc = volume_job_await(c, started->job, request->wait_ms, ret);
    if (rc == 0 && !request->temporary) snapshot_report(c, *ret);
    return rc;
}

void eviction_suggest(const VolumeJob *job) {
    if (job && job->lacks_space)
        stack_report("note: --evict makes space by deleting the role's recent trash, replaced data and automatic "
                     "snapshots");
}
