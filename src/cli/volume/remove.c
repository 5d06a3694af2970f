/* SPDX-License-Identifier: Apache-2.0
 * conclave volume rm. */
#include "cli/volume/remove.h"

#include <stdio.h>
#include <unistd.h>

#include "base/alarm_table/table.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/term/confirm.h"
#include "cli/term/interrupt.h"
#include "cli/volume/unknown.h"

#define POLL_MS      100
#define STATUS_MS    2000
#define SECONDARY_MS 10000
#define REMOVAL_MS   30000 /* then the command leaves the removal to the agent */

typedef Conclave__Catalog__VolumeChanged VolumeChanged;

/* ---- full disks ---- */

/* Masters before 0.6.0 report a full disk only as an alarm, which only the leader has, and not every user may read. */
static bool has_full_disk_alarm(struct service_client *c, const VolumeRow *v) {
    const Conclave__Admin__Status *status = NULL;
    struct err ignored = {0};
    char prefix[80];
    if (api_read(&c->o, API(get_status, &status), STATUS_MS, &c->arena, &ignored)) return false;
    uint64_t leader = status->leader ? status->leader->id : 0;
    if (leader && leader != status->node &&
        api_read(&c->o, API(get_status, &status, .master = leader), STATUS_MS, &c->arena, &ignored))
        return false;
    (void)snprintf(prefix, sizeof prefix, "agent %.63s ", v->machine);
    for (size_t i = 0; i < status->n_alarms; i++) {
        const Conclave__Admin__Alarm *alarm = status->alarms[i];
        if (!strcmp(alarm->code, ALARM_AGENT_DISK_FULL) && !strncmp(alarm->text, prefix, strlen(prefix))) return true;
    }
    return false;
}

/* The row may be from a follower, which does not know about disks. A plain read is relayed to the leader. */
static bool disk_is_full(struct service_client *c, const VolumeRow *v) {
    VolumeList *list = NULL;
    struct err ignored = {0};
    if (*v->name == '/' || !v->reachable) return false;
    const struct api_call *call = API(list_volumes, &list, .name = v->name, .role = v->role, .machine = v->agent_id);
    const VolumeRow *now =
        api_read(&c->o, call, STATUS_MS, &c->arena, &ignored) ? v : volume_of_number(list, v->number);
    return (now && now->disk_full) || has_full_disk_alarm(c, v);
}

bool volume_full_disk_warn(struct service_client *c, const VolumeRow *v) {
    if (!disk_is_full(c, v)) return false;
    stack_report("warning: the disk of %s is full, so the data of %s moves to the trash of another machine; if none "
                 "can take it, it is deleted permanently",
                 v->machine, v->name);
    return true;
}

/* ---- volumes ---- */

int volume_removal_await(struct service_client *c, const VolumeRow *v) {
    const struct volume_query same = {.name = v->name, .role = v->role};
    for (uint64_t end_ms = clock_mono_ms() + REMOVAL_MS;; interrupt_sleep_ms(POLL_MS)) {
        VolumeList *list = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = volumes_get(c, &same, &arena, &list);
        if (rc == 0) rc = volume_of_number(list, v->number) != NULL;
        arena_done(&arena);
        if (rc != 1 || !v->reachable || clock_mono_ms() >= end_ms) return rc;
    }
}

/* *ret is NULL if the response was lost. */
static int removal_send(struct service_client *c, const VolumeRow *v, bool purge, VolumeChanged **ret) {
    bool unsure = false;
    int rc = volume_send(c, v, API_delete_volume, &(struct volume_body){.purge = purge}, ret, &unsure);
    return rc == ERR_NOT_FOUND && unsure ? 0 : rc; /* The first attempt has removed it. */
}

/* Returns as volume_removal_await does. `changed` may be NULL. */
static int removal_follow(struct service_client *c, const VolumeRow *v, const VolumeChanged *changed) {
    if (changed && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    int rc = volume_removal_await(c, v);
    const char *result = "deleted";
    if (rc)
        result = "its agent deletes it as soon as it can; conclave volume ls shows it until then";
    else if (*v->name == '/')
        result = "forgotten; the files of a host path stay where they are";
    else if (!v->reachable)
        result = "forgotten; the directory stays on that machine, which was given up";
    if (rc >= 0) service_say(c, "%s on %s: %s", v->name, v->machine, result);
    return rc;
}

static int removal_run(struct service_client *c, const VolumeRow *v, bool purge, VolumeChanged **ret) {
    int rc = removal_send(c, v, purge, ret);
    return rc ? rc : removal_follow(c, v, *ret);
}

/* Returns the ID of the newest trashed volume with this name on its machines, "" if there is none, or NULL. */
static const char *trash_newest(struct service_client *c, const VolumeRow *v) {
    PointList *list = NULL;
    if (points_get(c, &(struct volume_query){.name = v->name, .role = v->role}, &c->arena, &list)) return NULL;
    for (size_t i = 0; i < list->n_points; i++) {
        const PointRow *point = list->points[i];
        const char *secondary = v->replication && v->replication->secondary ? v->replication->secondary : "";
        bool is_local = !strcmp(point->machine, v->machine) || !strcmp(point->machine, secondary);
        if (!strcmp(point->kind, "trash") && is_local) return point->id;
    }
    return "";
}

static bool is_on_secondary(const PointRow *point, const VolumeRow *v) {
    for (size_t i = 0; i < point->n_mirrors; i++)
        if (!strcmp(point->mirrors[i]->machine, v->replication->secondary)) return true;
    return !strcmp(point->machine, v->replication->secondary);
}

/* The secondary follows the primary into the trash. An undo or a purge right after this command needs both there. */
static void secondary_await(struct service_client *c, const VolumeRow *v, const char *earlier) {
    bool is_pending = earlier && v->replication && v->replication->secondary;
    for (uint64_t end_ms = clock_mono_ms() + SECONDARY_MS; is_pending && clock_mono_ms() < end_ms;) {
        PointList *list = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        is_pending = points_get(c, &(struct volume_query){.name = v->name, .role = v->role}, &arena, &list) == 0;
        for (size_t i = 0; is_pending && i < list->n_points && strcmp(list->points[i]->id, earlier) != 0; i++)
            is_pending = strcmp(list->points[i]->kind, "trash") != 0 || !is_on_secondary(list->points[i], v);
        arena_done(&arena);
        if (is_pending) interrupt_sleep_ms(POLL_MS);
    }
}

/* Returns whether the data is in the trash, or may be on its way. `earlier` is trash_newest from before the removal. */
static bool trash_report(struct service_client *c, const VolumeRow *v, uint64_t keep_ms, const char *earlier,
                         bool is_removed) {
    const char *id = earlier && is_removed ? trash_newest(c, v) : NULL, *role = role_argument(c, v->role);
    char time[32];
    (void)duration_text((int64_t)keep_ms, time);
    /* If the primary is lost, the secondary reaches the trash only after the removal. */
    if (!id || (v->replication && !strcmp(id, earlier))) {
        stack_report("%s goes to the trash for up to %s; to restore it, see: conclave volume history %s%s", v->name,
                     time, v->name, role);
        return true;
    }
    if (!*id || !strcmp(id, earlier)) {
        stack_report("note: %s is not in the trash, because it had no data or the disk of %s is full", v->name,
                     v->machine);
        return false;
    }
    stack_report("%s stays in the trash for up to %s, or until its disk runs low on space; to restore it, run: "
                 "conclave volume restore %s%s --from %s%s",
                 v->name, time, v->name, role, id, v->current ? "" : " --as NAME");
    return true;
}

struct volume_removal volume_removal_prepare(struct service_client *c, const VolumeRow *v) {
    const char *earlier = *v->name == '/' ? "" : trash_newest(c, v);
    return (struct volume_removal){v, earlier, disk_is_full(c, v)};
}

int volume_removal_report(struct service_client *c, const struct volume_removal *removal, const VolumeChanged *changed,
                          uint64_t *ret_trash_ms) {
    const VolumeRow *v = removal->volume;
    int rc = removal_follow(c, v, changed);
    if (rc < 0) return rc;
    if (!changed || *v->name == '/' || (rc == 0 && !v->reachable)) return 0;
    if (rc == 0 && changed->trashes_secondary) secondary_await(c, v, removal->earlier);
    if (!changed->trash_ms)
        stack_report("note: %s does not go to the trash, because %s", v->name,
                     changed->no_trash ? changed->no_trash : "the masters run an older release");
    else if (removal->was_full || changed->disk_full)
        stack_report("note: %s stays in the trash only if another machine can take it, because the disk of %s was "
                     "full; see conclave volume history",
                     v->name, v->machine);
    else if (trash_report(c, v, changed->trash_ms, removal->earlier, rc == 0) && ret_trash_ms)
        *ret_trash_ms = changed->trash_ms;
    return 0;
}

int volume_remove(struct service_client *c, const VolumeRow *v, uint64_t *ret_trash_ms) {
    const struct volume_removal removal = volume_removal_prepare(c, v);
    VolumeChanged *changed = NULL;
    int rc = removal_send(c, v, false, &changed);
    return rc ? rc : volume_removal_report(c, &removal, changed, ret_trash_ms);
}

/* A name alone must not delete the data when its owner means the old directory of a move. */
static int single_volume_find(struct service_client *c, const struct volume_query *q, VolumeRow **ret) {
    VolumeList *list = NULL;
    int rc = volume_find(c, q, ret);
    if (rc || q->machine) return rc;
    rc = volumes_get(c, &(struct volume_query){.name = (*ret)->name, .role = (*ret)->role}, &c->arena, &list);
    if (rc || list->n_volumes < 2) return rc;
    return err_set(&c->err, ERR_EXISTS, "%.40s exists on both %.40s (%s) and %.40s (%s); select one with --machine",
                   (*ret)->name, list->volumes[0]->machine, list->volumes[0]->state, list->volumes[1]->machine,
                   list->volumes[1]->state);
}

/* ---- purging ---- */

/* Returns 1 while an agent has yet to delete one of the points, and sets the error for that case. */
static int deletion_poll(struct service_client *c, PointRow *const *points, size_t count) {
    PointList *list = NULL;
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = points_get(c, &(struct volume_query){.name = points[0]->volume, .role = points[0]->role}, &arena, &list);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        for (size_t k = 0; rc == 0 && k < list->n_points; k++)
            rc = !strcmp(list->points[k]->id, points[i]->id);
        if (rc == 0) continue;
        (void)err_set(&c->err, ERR_IO, "restore point %s is still on %.64s, whose agent deletes it as soon as it can",
                      points[i]->id, points[i]->machine);
        if (!strcmp(points[i]->state, "unreachable")) rc = ERR_IO;
    }
    arena_done(&arena);
    return rc;
}

static int points_delete(struct service_client *c, PointRow *const *points, size_t count) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const Conclave__PointApi__Changed *changed = NULL;
        if (!strcmp(points[i]->state, "removing")) continue;
        rc = service_post(c, API(delete_restore_point, &changed, .point = points[i]->id), &c->sent);
        c->sent |= rc == 0;
        if (rc == 0 && c->o.output != OUTPUT_TABLE) print_row(&changed->base);
        if (rc == ERR_NOT_FOUND) rc = 0;
    }
    if (rc || count == 0) return rc;
    for (uint64_t end_ms = clock_mono_ms() + REMOVAL_MS; (rc = deletion_poll(c, points, count)) == 1;) {
        if (clock_mono_ms() >= end_ms) return ERR_IO;
        interrupt_sleep_ms(POLL_MS);
    }
    for (size_t i = 0; rc == 0 && i < count; i++)
        service_say(c, "%s on %s: restore point %s deleted", points[i]->volume, points[i]->machine, points[i]->id);
    return rc;
}

/* Removes the backups from the list. Each is part of a backup of the whole cluster, so only retention deletes it. */
static void backups_exclude(PointList *list, const char *volume) {
    size_t count = 0;
    for (size_t i = 0; i < list->n_points; i++)
        if (!point_row_is_backup(list->points[i])) list->points[count++] = list->points[i];
    if (count < list->n_points)
        stack_report("note: the off-site backups of %s remain until they expire; see conclave volume history", volume);
    list->n_points = count;
}

/* With --machine, other volumes of that name may still need their points, so the masters choose which ones go. */
static int remaining_points_delete(struct service_client *c, const VolumeRow *v, bool all) {
    PointList *list = NULL;
    size_t count = 0;
    int rc = points_get(c, &(struct volume_query){.name = v->name, .role = v->role}, &c->arena, &list);
    if (rc) return rc;
    backups_exclude(list, v->name);
    for (size_t i = 0; i < list->n_points; i++)
        if (all || !strcmp(list->points[i]->state, "removing")) list->points[count++] = list->points[i];
    return points_delete(c, list->points, count);
}

static int volume_purge(struct service_client *c, const struct volume_query *q) {
    VolumeChanged *changed = NULL;
    VolumeRow *v = NULL;
    PointList *list = NULL;
    int rc = points_require(c);
    if (rc && c->err.cause != ERR_CAUSE_LEVEL_TOO_LOW) return rc;
    bool has_points = rc == 0 && *q->name != '/'; /* Otherwise every removal is a purge. */
    rc = single_volume_find(c, q, &v);
    if (rc == ERR_NOT_FOUND && has_points) {
        rc = points_of_volume(c, q, &list);
        if (rc == 0) backups_exclude(list, q->name);
        if (rc == ERR_NOT_FOUND || (rc == 0 && list->n_points == 0))
            return err_set(&c->err, ERR_NOT_FOUND,
                           "volume %.60s not found, and not in the trash; see conclave volume history", q->name);
        return rc ? rc : points_delete(c, list->points, list->n_points);
    }
    if (rc == 0) rc = removal_run(c, v, has_points, &changed);
    if (rc < 0) return rc;
    bool remains = rc > 0 || (!v->reachable && *v->name != '/');
    rc = has_points ? remaining_points_delete(c, v, !q->machine) : 0;
    if (rc || !remains) return rc;
    return err_set(&c->err, ERR_IO, "the data of %.60s is still on %.64s; see conclave agent ls", v->name, v->machine);
}

/* ---- the command ---- */

struct removal {
    struct service_client client;
    struct volume_query query;
    const char *point;
    bool unknown, purge, yes;
};

static int operand_remove(struct removal *r) {
    struct service_client *c = &r->client;
    VolumeRow *volume = NULL;
    PointRow *point = NULL;
    if (r->unknown) return unknown_replica_remove(c, &r->query);
    if (r->purge && !r->point) return volume_purge(c, &r->query);
    int rc = r->point ? point_find(c, &r->query, r->point, &point) : single_volume_find(c, &r->query, &volume);
    if (rc) return rc;
    CHECK(point || volume);
    if (point) return points_delete(c, &point, 1);
    bool asks = !r->yes && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    if (volume_full_disk_warn(c, volume) && asks && !confirm("Remove the volume anyway?"))
        return err_set(&c->err, ERR_EXISTS, "%.80s was not removed: the deletion was canceled", volume->name);
    return volume_remove(c, volume, NULL);
}

CLI_COMMAND("volume", "rm", volume_rm_main, "VOLUME [VOLUME...]", .help = "remove a volume that no service uses",
            .about = "The data goes to the trash, from which conclave volume restore can bring it back.",
            .examples = "conclave volume rm shop_orders\n"
                        "conclave volume rm --purge shop_orders --point 3fa9c1\n");
int volume_rm_main(int argc, char **argv) {
    static struct removal r;
    struct service_client *c = &r.client;
    const struct flag table[] = {
        OPTION_FLAGS(c->o),
        VOLUME_FLAGS(r.query),
        {"purge", FLAG_BOOL, &r.purge,
         .help = "permanently delete the volume and its local restore points, even if it is already in the trash"},
        {"point", FLAG_STRING, &r.point, 1, 64, false, "POINT", "with --purge, delete only this restore point"},
        {"unknown", FLAG_BOOL, &r.unknown, .help = "delete a replica that conclave volume ls --unknown lists"},
        {"yes,y", FLAG_BOOL, &r.yes, .help = "do not ask for confirmation if the disk is too full for the trash"},
        {"force,f", FLAG_ABSENT,
         .help = "a volume cannot be deleted while a service uses it; remove the service first"},
        {0}};
    int rest, code, rc = 0;
    if (service_client_begin(c, table, argc, argv, &rest, &code)) return code;
    if (r.point && (!r.purge || rest + 1 != argc))
        rc = err_set(&c->err, ERR_INVALID, "--point deletes data permanently, and requires --purge and one volume");
    if (r.unknown && r.purge)
        rc = err_set(&c->err, ERR_INVALID, "--unknown and --purge cannot be combined; remove the replica first");
    for (; rest < argc && rc == 0; rest++) {
        r.query.name = argv[rest];
        rc = operand_remove(&r);
    }
    return service_client_end(c, rc);
}
