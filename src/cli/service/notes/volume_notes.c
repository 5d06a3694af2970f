/* SPDX-License-Identifier: Apache-2.0 */
#include "base/err_cause.h"
#include "cli/service/notes/volume_notes.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "cli/service/points/client.h"
#include "cli/term/plain.h"
#include "cli/service/volume_find.h"
#include "scheduler/state/volumes/volumes.h"

#define NOTES_MAX 20

#define GIGABIT_BYTES_PER_MS   110000
#define SYNC_READ_BYTES_PER_MS 200000
#define SYNC_SETUP_MS          10000

static void note_print(const VolumeRow *v, const char *what) {
    char line[600], size[24];
    if (is_host_path(v->name))
        (void)snprintf(line, sizeof line, "the host path %.100s on %.64s %s", v->name, v->machine, what);
    else
        (void)snprintf(line, sizeof line, "the volume %.60s (%s) on %.64s %s", v->name, size_text(v->bytes, size),
                       v->machine, what);
    text_plain(line);
    fprintf(stderr, "conclave: note: %s\n", line);
}

static bool fails_over(const VolumeRow *v) {
    return v->replication && v->replication->current && !v->trouble;
}

static bool has_other_user(const VolumeRow *v, const char *service) {
    for (size_t i = 0; service && i < v->n_users; i++)
        if (v->users[i]->exists && strcmp(v->users[i]->service, service) != 0) return true;
    return false;
}

/* Prints a note for each current volume of the query. */
static void notes_print(struct service_client *c, const struct volume_query *q,
                        const char *(*what)(const VolumeRow *v)) {
    VolumeList *list = NULL;
    unsigned reported = 0;
    if (volumes_get(c, q, &c->arena, &list)) return;
    for (size_t i = 0; i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        if (v->current && reported++ < NOTES_MAX)
            note_print(v, has_other_user(v, q->service) ? "is preserved; another service still uses it" : what(v));
    }
    if (reported > NOTES_MAX)
        fprintf(stderr, "conclave: note: the same applies to %u more volumes; see conclave volume ls\n",
                reported - NOTES_MAX);
}

static const char *kept_text(const VolumeRow *v) {
    return is_host_path(v->name)
               ? "is preserved, and the stack remains pinned to that machine; to unpin it, run conclave volume rm"
               : "is preserved; to delete it, run conclave volume rm";
}

void volumes_report_kept(struct service_client *c, const ServiceRow *service) {
    notes_print(c, &(struct volume_query){.service = service->name, .role = service->role}, kept_text);
}

void volumes_report_role_change(struct service_client *c, const ServiceRow *service, const char *role) {
    VolumeList *list = NULL;
    int rc = volumes_get(c, &(struct volume_query){.service = service->name, .role = service->role}, &c->arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes && i < NOTES_MAX; i++) {
        const VolumeRow *v = list->volumes[i];
        char what[400];
        if (!v->current || is_host_path(v->name)) continue;
        (void)snprintf(what, sizeof what,
                       "belongs to role %.40s; if you are moving this service to another role, run conclave down and "
                       "then: conclave volume give %.120s '%.50s' --role '%.50s'",
                       v->role, v->name, role, v->role);
        note_print(v, what);
    }
}

static const char *stranded_text(const VolumeRow *v) {
    if (is_host_path(v->name))
        return "will be stranded if the agent is removed: the files remain on that machine, and copies that use them "
               "wait until you run "
               "conclave volume abandon";
    if (fails_over(v)) return "fails over to its secondary";
    if (v->replication && v->replication->current)
        return "now depends on its secondary; check whether failover is possible with conclave volume show";
    return "will be stranded if the agent is removed: the data remains on that machine, and copies that use it wait "
           "until you run conclave "
           "volume abandon or choose";
}

void volumes_report_stranded(const struct options *o, const char *agent_id) {
    struct service_client c = {.o = *o};
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    notes_print(&c, &(struct volume_query){.machine = agent_id}, stranded_text);
    arena_done(&c.arena);
}

struct volumes_left volumes_left_on(const struct options *o, const char *agent_id, bool report) {
    struct service_client c = {.o = *o};
    struct volumes_left left = {0};
    VolumeList *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&c, &(struct volume_query){.machine = agent_id, .any_side = true}, &c.arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        char what[400];
        if (!v->current) continue;
        if (v->replication && (!v->agent_id || strcmp(v->agent_id, agent_id) != 0)) {
            if (left.secondaries++ < NOTES_MAX && report)
                note_print(v, "has its secondary replica on the drained machine and cannot fail over while that "
                              "machine is offline");
            continue;
        }
        left.paths += is_host_path(v->name);
        left.leaving += fails_over(v);
        left.moving |= v->moving_to || (v->replication && !strcmp(v->replication->state, "syncing"));
        (void)snprintf(what, sizeof what, "is still on that machine%s%.300s", *v->reason ? ". " : "", v->reason);
        if (left.count++ < NOTES_MAX && report) note_print(v, what);
    }
    arena_done(&c.arena);
    return left;
}

static bool has_mirror(const PointRow *point, const char *state) {
    for (size_t i = 0; i < point->n_mirrors; i++)
        if (!strcmp(point->mirrors[i]->state, state)) return true;
    return false;
}

struct points_left points_left_on(const struct options *o, const char *agent_id, bool report) {
    struct service_client c = {.o = *o};
    struct points_left left = {0};
    PointList *list = NULL;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = points_get(&c, &(struct volume_query){.machine = agent_id}, &c.arena, &list);
    left.is_unknown = rc != 0 && rc != ERR_NOT_FOUND && c.err.cause != ERR_CAUSE_LEVEL_TOO_LOW;
    for (size_t i = 0; rc == 0 && i < list->n_points; i++) {
        const PointRow *p = list->points[i];
        if (!p->agent_id || strcmp(p->agent_id, agent_id) != 0 || strcmp(p->state, "available") != 0) continue;
        if (!strcmp(p->cause, "schedule") || !strcmp(p->cause, "export") || has_mirror(p, "available")) continue;
        left.count++;
        left.moving |= has_mirror(p, "copying");
    }
    if (report && left.count)
        fprintf(stderr,
                "conclave: warning: that machine has the only copy of %u restore point%s, which would be lost with it; "
                "see conclave volume history --machine %s\n",
                left.count, left.count == 1 ? "" : "s", agent_id);
    arena_done(&c.arena);
    return left;
}

/* ---- a secondary that is moved ---- */

/* The sync sends the data that is in use, and reads the whole image on both machines. */
static const char *sync_time_text(const VolumeRow *v, uint64_t link_bytes_per_ms, char ret[32]) {
    const uint64_t send_ms = v->bytes / link_bytes_per_ms, read_ms = v->replication->size / SYNC_READ_BYTES_PER_MS;
    const uint64_t ms = SYNC_SETUP_MS + (send_ms > read_ms ? send_ms : read_ms);
    return duration_text((int64_t)(ms / 1000 * 1000), ret);
}

void volume_report_single_replica(const VolumeRow *v) {
    char what[400], fast[32], slow[32];
    (void)snprintf(what, sizeof what,
                   "has only one current copy of its data until its new secondary has synced, which takes about %s at "
                   "1 Gbit/s or %s at 100 Mbit/s. If %.64s fails in that time, the writes since the move began are "
                   "lost; conclave volume ls shows the progress",
                   sync_time_text(v, GIGABIT_BYTES_PER_MS, fast), sync_time_text(v, GIGABIT_BYTES_PER_MS / 10, slow),
                   v->machine);
    note_print(v, what);
}

/* A primary on the drained machine hands over first, so its secondary's machine then has the only current replica. */
void volumes_report_secondary_moves(const struct options *o, const char *agent_id) {
    struct service_client c = {.o = *o};
    VolumeList *list = NULL;
    unsigned reported = 0;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = volumes_get(&c, &(struct volume_query){0}, &c.arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes && reported < NOTES_MAX; i++) {
        VolumeRow v = *list->volumes[i];
        if (!v.current || !v.replication) continue;
        const char *const ids[] = {v.agent_id, v.replication->secondary_agent_id, v.replication->previous_agent_id};
        size_t side = 0;
        while (side < ARRAY_SIZE(ids) && !(ids[side] && !strcmp(ids[side], agent_id)))
            side++;
        if (side == ARRAY_SIZE(ids) || !v.replication->secondary) continue;
        if (side == 0) v.machine = v.replication->secondary;
        volume_report_single_replica(&v);
        reported++;
    }
    arena_done(&c.arena);
}

/* ---- a file ---- */

/* Asks for the directories of a mount, which is SOURCE:/PATH[:MODE]. *ret is NULL if the cluster cannot have any. */
static int mount_volumes(struct service_client *c, const char *role, const char *mount, VolumeList **ret) {
    const struct volume_query q = {.name = arena_strndup(&c->arena, mount, strcspn(mount, ":")), .role = role};
    CHECK(q.name);
    int rc = volume_name_valid(q.name) ? volumes_get(c, &q, &c->arena, ret) : ERR_INCOMPATIBLE;
    if (rc) *ret = NULL;
    return rc == ERR_INCOMPATIBLE ? 0 : rc;
}

static bool mount_reads_only(const char *mount) {
    const char *mode = strrchr(mount, ':');
    return mode && !strcmp(mode, ":ro");
}

static bool is_writer(const VolumeRow *v, const char *service) {
    for (size_t i = 0; i < v->n_users; i++)
        if (v->users[i]->writes && v->users[i]->exists && !strcmp(v->users[i]->service, service)) return true;
    return false;
}

static bool file_has(const struct compose_file *file, const char *service) {
    for (size_t i = 0; i < file->count; i++)
        if (!strcmp(file->services[i].name, service)) return true;
    return false;
}

static int orphans_check(struct service_client *c, const struct compose_file *file, const char *source,
                         const VolumeRow *v) {
    for (size_t i = 0; i < v->n_users; i++) {
        const char *name = v->users[i]->service;
        ServiceView *view = NULL;
        if (!v->users[i]->writes || !v->users[i]->exists || file_has(file, name)) continue;
        int rc = service_look(c, name, &c->arena, &view);
        if (rc) return rc;
        const ServiceRow *row = view ? view->services[0] : NULL;
        if (row && !row->stopped && row->source && !strcmp(row->source, source))
            return err_set(&c->err, ERR_EXISTS,
                           "%.30s is no longer defined in the file but still writes to volume %.30s; to remove the "
                           "service and keep the volume, run conclave down %.30s",
                           name, v->name, name);
    }
    return 0;
}

int volumes_check_orphans(struct service_client *c, const struct compose_file *file, const char *source,
                          const struct compose_service *service) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && source && i < service->spec->n_volumes; i++) {
        VolumeList *list = NULL;
        if (!mount_reads_only(service->spec->volumes[i]))
            rc = mount_volumes(c, service->role, service->spec->volumes[i], &list);
        for (size_t k = 0; rc == 0 && list && k < list->n_volumes; k++)
            if (!is_writer(list->volumes[k], service->name)) rc = orphans_check(c, file, source, list->volumes[k]);
    }
    return rc;
}

/* ---- a single task ---- */

static const char *running_writer(const VolumeRow *v) {
    for (size_t i = 0; i < v->n_users; i++)
        if (v->users[i]->writes && v->users[i]->task) return v->users[i]->service;
    return NULL;
}

/* Returns the only current directory, or among several the only one that a service is writing; else NULL. */
static const VolumeRow *meant_of(const VolumeList *list) {
    const VolumeRow *written = NULL;
    if (list->n_volumes == 1 || !list->volumes[1]->current) return list->volumes[0];
    for (size_t i = 0; i < list->n_volumes; i++) {
        if (!list->volumes[i]->current || !running_writer(list->volumes[i])) continue;
        if (written) return NULL;
        written = list->volumes[i];
    }
    return written;
}

/* Sets *ret to NULL if there is no such volume yet. */
static int mount_find(struct service_client *c, const char *role, const char *mount, const VolumeRow **ret) {
    VolumeList *list = NULL;
    *ret = NULL;
    int rc = mount_volumes(c, role, mount, &list);
    if (!list) return rc;
    if (list->n_volumes == 0 && mount_reads_only(mount))
        fprintf(stderr, "conclave: note: volume %.*s does not exist, so the mount contains only the image's files\n",
                (int)strcspn(mount, ":"), mount);
    if (list->n_volumes == 0 || !list->volumes[0]->current) return 0;
    const VolumeRow *v = *ret = meant_of(list);
    if (!v)
        return err_set(&c->err, ERR_EXISTS,
                       "volume %.60s exists on multiple machines (see conclave volume show); select a machine with "
                       "--host, or select it permanently with conclave volume choose",
                       list->volumes[0]->name);
    if (!v->agent_id || v->moving_to)
        return err_set(&c->err, ERR_EXISTS,
                       "volume %.60s is currently unavailable; see conclave volume show for details", v->name);
    if (running_writer(v) && !mount_reads_only(mount)) {
        char what[200];
        (void)snprintf(what, sizeof what,
                       "is mounted read-write by both %.64s and this task; add :ro to mount it read-only",
                       running_writer(v));
        note_print(v, what);
    }
    return 0;
}

int volumes_machine_for(struct service_client *c, const char *role, struct flag_list volumes, const char **ret) {
    const VolumeRow *first = NULL, *v;
    *ret = NULL;
    for (size_t i = 0; i < volumes.count; i++) {
        int rc = mount_find(c, role ? role : "*", volumes.items[i], &v);
        if (rc) return rc;
        if (v && first && strcmp(v->agent_id, first->agent_id) != 0)
            return err_set(
                &c->err, ERR_EXISTS,
                "%.40s is stored on %.40s, but %.40s is on %.40s; move them to one machine with conclave volume move",
                first->name, first->machine, v->name, v->machine);
        if (!first) first = v;
    }
    if (first) *ret = first->agent_id;
    return 0;
}

void volumes_report_elsewhere(struct service_client *c, const char *role, struct flag_list volumes, const char *host) {
    for (size_t i = 0; i < volumes.count; i++) {
        VolumeList *all = NULL, *there = NULL;
        (void)mount_volumes(c, role ? role : "*", volumes.items[i], &all);
        if (!all || all->n_volumes == 0 || !all->volumes[0]->current) continue;
        const VolumeRow *v = all->volumes[0];
        const struct volume_query q = {.name = v->name, .role = v->role, .machine = host};
        if (volumes_get(c, &q, &c->arena, &there) == 0 && there->n_volumes == 0)
            note_print(
                v,
                "is not on the selected host, so the task gets a new volume; omit --host to use the existing volume");
    }
}
