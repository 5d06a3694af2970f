/* SPDX-License-Identifier: Apache-2.0
 * conclave volume restore starts a restore and follows it. The masters complete it even if this command ends. */
#include <unistd.h>

#include "base/check.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/service/wait.h"
#include "cli/volume/recovery_key.h"
#include "cli/volume/remove.h"

struct restore {
    struct service_client client;
    struct volume_query query;
    struct waiting waiting;
    const char *from, *new_name, *key_file;
    bool cancel, force, evict;
};

/* A backup has the same data and time as the snapshot that it was made from, which is faster to restore. */
static bool is_better_source(const PointRow *point, const PointRow *chosen) {
    if (point->created_wall_ms != chosen->created_wall_ms || strcmp(point->state, "available") != 0) return false;
    if (point_row_is_backup(point) == point_row_is_backup(chosen)) return false;
    return point_row_is_backup(chosen) || strcmp(chosen->state, "available") != 0;
}

/* The default is never the leftover of a move or conversion, whose data is outdated, or the data that a restore has
 * replaced, so that repeating the command does not undo it. A point that is damaged or unreachable is not skipped,
 * because only the user can decide to use older data. */
static int default_find(struct service_client *c, const struct volume_query *q, PointRow **ret) {
    PointList *list = NULL;
    int rc = points_of_volume(c, q, &list);
    if (rc) return rc;
    *ret = NULL;
    for (size_t i = 0; i < list->n_points; i++) {
        PointRow *point = list->points[i];
        if (!strcmp(point->state, "removing") || !strcmp(point->cause, "export") || point->misdated) continue;
        bool is_candidate =
            !strcmp(point->kind, "snapshot") || point_row_is_backup(point) || !strcmp(point->cause, "removal");
        if (is_candidate && (!*ret || is_better_source(point, *ret))) *ret = point;
    }
    if (*ret) return 0;
    return err_set(&c->err, ERR_NOT_FOUND,
                   "%.60s has no snapshot, and its latest data is not in the trash; to restore other data, pass --from "
                   "with an ID from conclave volume history",
                   q->name);
}

/* Finds the restore point, and the volume that it replaces. *ret_volume is NULL if there is none, or if the masters
 * choose among several by the point. */
static int source_find(struct restore *r, PointRow **ret_point, VolumeRow **ret_volume) {
    struct service_client *c = &r->client;
    struct volume_query q = {.name = r->query.name, .role = r->query.role};
    VolumeList *list = NULL;
    size_t current = 0;
    int rc = volumes_get(c, &q, &c->arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        current += v->current;
        if (r->from || strcmp(v->state, "removing") != 0) continue;
        rc = volume_removal_await(c, v);
        if (rc > 0)
            return err_set(&c->err, ERR_EXISTS,
                           "%.60s has not reached the trash on %.60s yet; start that agent, or choose older data with "
                           "--from",
                           v->name, v->machine);
    }
    /* The only volume of a name may have restore points on the machines that it was on before. */
    if (current != 1 && !r->from) q.machine = r->query.machine;
    if (rc == 0 && current && !(r->from && r->new_name)) rc = volume_find(c, &r->query, ret_volume);
    if (rc == ERR_NOT_FOUND || (rc == ERR_EXISTS && r->from && !r->query.machine)) {
        *ret_volume = NULL;
        q.machine = r->query.machine;
        rc = 0;
    }
    if (rc) return rc;
    return r->from ? point_find(c, &q, r->from, ret_point) : default_find(c, &q, ret_point);
}

static void result_report(struct service_client *c, const VolumeJob *job) {
    restored_volumes_print(c, job);
    for (size_t i = 0; i < job->n_volumes; i++)
        if (job->volumes[i]->replaced)
            stack_report("to undo this, run: conclave volume restore %s%s --from %s", job->volumes[i]->name,
                         role_argument(c, job->role), job->volumes[i]->replaced);
}

static int restore_run(struct restore *r) {
    struct service_client *c = &r->client;
    Conclave__PointApi__Restore body = CONCLAVE__POINT_API__RESTORE__INIT;
    const Conclave__PointApi__Changed *started = NULL;
    VolumeRow *volume = NULL;
    PointRow *point = NULL;
    VolumeJob *job = NULL;
    char key[BACKUP_KEY_BYTES];
    int rc = source_find(r, &point, &volume);
    if (rc) return rc;
    CHECK(point);
    if (volume && !r->from && strcmp(volume->role, point->role) != 0)
        return err_set(&c->err, ERR_EXISTS, "the restore points of %.60s belong to role %.40s; select it with --role",
                       point->volume, point->role);
    body.name = (char *)r->new_name;
    body.has_evict = body.evict = r->evict;
    body.has_volume = volume && volume->current && !r->new_name && r->query.machine;
    body.volume = volume ? volume->number : 0;
    if (point->key_generation && (recovery_key_is_given(r->key_file) || isatty(STDIN_FILENO))) {
        body.recovery_key = key;
        rc = recovery_key_read(r->key_file, key, &c->err);
    }
    if (rc == 0) rc = service_post(c, API_BODY(restore_volume, &body, &started, .point = point->id), &c->sent);
    explicit_bzero(key, sizeof key);
    if (rc) return rc;
    c->sent = true;
    if (r->waiting.detach) {
        if (c->o.output != OUTPUT_TABLE) print_row(&started->base);
        service_say(c, "%s: the restore was accepted; conclave volume ls shows the progress", point->volume);
        return 0;
    }
    rc = volume_job_await(c, started->job, r->waiting.ms, &job);
    if (job && c->o.output != OUTPUT_TABLE) print_row(&job->base);
    if (rc && !r->evict) eviction_suggest(job);
    if (rc) return rc;
    CHECK(job);
    result_report(c, job);
    return restored_users_await(c, job, r->waiting.ms);
}

static int restore_cancel(struct restore *r) {
    struct service_client *c = &r->client;
    Conclave__PointApi__Cancel body = CONCLAVE__POINT_API__CANCEL__INIT;
    VolumeRow *volume = NULL;
    VolumeJob *job = NULL;
    int rc = volume_find(c, &r->query, &volume);
    if (rc) return rc;
    if (!volume->restore_job) return err_set(&c->err, ERR_EXISTS, "%.100s is not being restored", volume->name);
    body.has_force = body.force = r->force;
    rc = service_post(c, API_BODY(cancel_volume_job, &body, NULL, .job = volume->restore_job), &c->sent);
    c->sent |= rc == 0;
    if (rc == 0) rc = service_get(c, API(get_volume_job, &job, .job = volume->restore_job));
    if (rc) return rc;
    if (c->o.output != OUTPUT_TABLE) print_row(&job->base);
    if (!strcmp(job->state, "done")) {
        CHECK(job);
        result_report(c, job);
        return err_set(&c->err, ERR_EXISTS, "the restore had already finished");
    }
    service_say(c, "%s: the restore is canceled; %s", volume->name,
                job->committed ? "the volume cannot be used until you restore it again" : "no data was changed");
    return 0;
}

CLI_COMMAND("volume", "restore", volume_restore_main, "VOLUME",
            .help = "restore a volume from a snapshot, a backup or the trash",
            .about = "The restore point and the free space are checked first. The volume's users are then stopped, and "
                     "start\nagain with the restored data. The current data becomes a restore point, so you can undo "
                     "the restore.",
            .like = "volume-undelete volume-rollback",
            .examples = "conclave volume restore shop_orders\n"
                        "conclave volume restore shop_orders --from 3fa9c1 --as orders_yesterday\n");
int volume_restore_main(int argc, char **argv) {
    static struct restore r = {.query.any_side = true};
    struct service_client *c = &r.client;
    const struct flag table[] = {
        OPTION_FLAGS(c->o),
        VOLUME_FLAGS(r.query),
        {"from", FLAG_STRING, &r.from, 1, 64, false, "POINT",
         "ID from conclave volume history (default: the newest snapshot, backup or removed volume)"},
        {"as", FLAG_STRING, &r.new_name, 1, 255, false, "NAME", "restore into a new volume, and stop nothing"},
        {"key-file", FLAG_STRING, &r.key_file, 1, 0, false, "FILE",
         "recovery key of a backup from before a key rotation; - is standard input"},
        EVICT_FLAG(r.evict),
        {"cancel", FLAG_BOOL, &r.cancel, .help = "cancel the volume's restore"},
        {"force", FLAG_BOOL, &r.force, .help = "with --cancel, also cancel a restore that is replacing the data"},
        {"detach,d", FLAG_BOOL, &r.waiting.detach, .help = "do not wait for the restore to finish"},
        {"wait", FLAG_TIME, &r.waiting.ms, 1, SPEC_TIME_MAX_MS, false, "DURATION",
         "maximum time to wait for the restore, and then for the services"},
        {0}};
    int rest, code, rc;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    r.query.name = argv[rest];
    if (r.force && !r.cancel)
        rc = err_set(&c->err, ERR_INVALID, "--force requires --cancel");
    else if (r.cancel && (r.from || r.new_name))
        rc = err_set(&c->err, ERR_INVALID, "--cancel cannot be combined with --from or --as");
    else
        rc = r.cancel ? restore_cancel(&r) : restore_run(&r);
    return service_client_end(c, rc);
}
