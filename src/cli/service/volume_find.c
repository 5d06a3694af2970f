/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/volume_find.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/client/lookup.h"
#include "scheduler/state/volumes/volumes.h"

struct machine {
    const char *asked; /* what the masters are asked for */
    const char *id;    /* NULL: it is not known, or several agents have that name */
};

/* The machine of a volume may be one that the cluster has forgotten. Then only its host name is left. */
static struct machine machine_resolve(const struct service_client *c, const char *typed, struct arena *arena) {
    ProtobufCMessage *agent = NULL;
    struct err err;
    if (!typed || lookup_among_all(&c->o, "agent", typed, NULL, arena, &agent, &err))
        return (struct machine){typed, NULL};
    const char *id = lookup_text(agent, "id");
    return (struct machine){lookup_has_name((const Conclave__Admin__Agent *)agent, typed) ? id : typed, id};
}

const char *volume_machine_filter(const struct service_client *c, const char *machine, struct arena *arena) {
    return machine_resolve(c, machine, arena).asked;
}

static bool machine_is(struct machine m, const char *id, const char *host) {
    if (m.id && id) return !strcmp(m.id, id);
    return m.asked && ((id && !strcmp(m.asked, id)) || (host && !strcmp(m.asked, host)));
}

static enum volume_side side_of(const VolumeRow *v, struct machine m) {
    bool primary = machine_is(m, v->agent_id, v->machine);
    if (!primary && v->replication && machine_is(m, v->replication->previous_agent_id, v->replication->previous))
        return SIDE_PREVIOUS;
    if (!v->replication || !v->replication->secondary) return SIDE_PRIMARY;
    if (!machine_is(m, v->replication->secondary_agent_id, v->replication->secondary))
        return primary ? SIDE_PRIMARY : SIDE_NEITHER;
    return primary ? SIDE_EITHER : SIDE_SECONDARY;
}

enum volume_side volume_side_on(struct service_client *c, const VolumeRow *volume, const char *machine) {
    return side_of(volume, machine_resolve(c, machine, &c->arena));
}

bool volume_machine_matches(struct service_client *c, const char *machine, const char *agent_id, const char *host) {
    return machine_is(machine_resolve(c, machine, &c->arena), agent_id, host);
}

static bool is_meant(const struct service_client *c, const struct volume_query *q, struct machine m,
                     const VolumeRow *v) {
    if (!q->role && !service_role_meant(c, v->role)) return false;
    return !q->machine || q->any_side || side_of(v, m) == SIDE_PRIMARY || side_of(v, m) == SIDE_EITHER;
}

/* A stack's file may write /srv//db/ for the path that the cluster calls /srv/db. */
static const char *path_tidy(const char *path, char ret[HOST_PATH_BYTES]) {
    size_t end = 0;
    for (size_t len; *(path += strspn(path, "/")); path += len) {
        len = strcspn(path, "/");
        if (len == 2 && !strncmp(path, "..", 2)) {
            while (end > 0 && ret[--end] != '/')
                continue;
        } else if (len > 1 || *path != '.') {
            ret[end++] = '/';
            memcpy(ret + end, path, len);
            end += len;
        }
    }
    ret[end] = '\0';
    return end ? ret : "/";
}

int volumes_get(struct service_client *c, const struct volume_query *q, struct arena *arena, VolumeList **ret) {
    char tidy[HOST_PATH_BYTES];
    if (q->name && !volume_name_valid(q->name) && !(is_host_path(q->name) && strlen(q->name) < HOST_PATH_BYTES))
        return err_set(&c->err, ERR_INVALID, "invalid volume name '%.60s'; see conclave volume ls", q->name);
    const char *name = q->name && is_host_path(q->name) ? path_tidy(q->name, tidy) : q->name;
    const struct machine machine = machine_resolve(c, q->machine, arena);
    const struct api_call *call = API(list_volumes, ret, .limit = STATE_VOLUMES_MAX, .name = name, .role = q->role,
                                      .service = q->service, .source = q->source, .machine = machine.asked);
    int rc = service_get_in(c, call, arena);
    if (rc == ERR_NOT_FOUND || (rc == 0 && !(*ret)->kept))
        return err_set(&c->err, ERR_INCOMPATIBLE,
                       "persistent volumes require feature level 2; see conclave upgrade check");
    size_t kept = 0;
    for (size_t i = 0; rc == 0 && i < (*ret)->n_volumes; i++)
        if (is_meant(c, q, machine, (*ret)->volumes[i])) (*ret)->volumes[kept++] = (*ret)->volumes[i];
    if (rc == 0) (*ret)->n_volumes = kept;
    return rc;
}

static int several_refuse(struct service_client *c, const VolumeRow *a, const VolumeRow *b, const char *machine_flag) {
    if (strcmp(a->role, b->role) != 0)
        return err_set(&c->err, ERR_EXISTS,
                       "roles %.40s and %.40s both have a volume named %.60s; select one with --role", a->role, b->role,
                       a->name);
    if (!strcmp(a->machine, b->machine) && a->agent_id && b->agent_id)
        return err_set(&c->err, ERR_EXISTS, "agents %.40s and %.40s both have a volume named %.60s; select one with %s",
                       a->agent_id, b->agent_id, a->name, machine_flag);
    return err_set(&c->err, ERR_EXISTS,
                   "volume %.60s exists on multiple machines, including %.40s and %.40s; select one with %s", a->name,
                   a->machine, b->machine, machine_flag);
}

static int none_refuse(struct service_client *c, struct volume_query q) {
    VolumeList *list = NULL;
    bool may_have_secondary = q.machine && !q.any_side;
    q.any_side = true;
    if (may_have_secondary && volumes_get(c, &q, &c->arena, &list) == 0 && list->n_volumes)
        return err_set(&c->err, ERR_EXISTS,
                       "%.60s stores the secondary replica of %.60s; specify the primary, which is on %.60s", q.machine,
                       q.name, list->volumes[0]->machine);
    return err_set(&c->err, ERR_NOT_FOUND, "volume %.60s not found%s%.60s; see conclave volume ls", q.name,
                   q.machine ? " on " : "", q.machine ? q.machine : "");
}

int volume_find(struct service_client *c, const struct volume_query *q, VolumeRow **ret) {
    VolumeList *list = NULL;
    int rc = volumes_get(c, q, &c->arena, &list);
    if (rc) return rc;
    if (list->n_volumes == 0) return none_refuse(c, *q);
    *ret = list->volumes[0]; /* within a role, current ones come first */
    for (size_t i = 1; i < list->n_volumes; i++) {
        const VolumeRow *other = list->volumes[i];
        if (strcmp(other->role, (*ret)->role) != 0 || other->current == (*ret)->current)
            return several_refuse(c, *ret, other, q->machine_flag ? q->machine_flag : "--machine");
    }
    return 0;
}

VolumeRow *volume_of_number(const VolumeList *list, uint64_t number) {
    for (size_t i = 0; i < list->n_volumes; i++)
        if (list->volumes[i]->number == number) return list->volumes[i];
    return NULL;
}

int volume_send(struct service_client *c, const VolumeRow *volume, enum api_id action,
                const struct volume_body *members, Conclave__Catalog__VolumeChanged **ret, bool *ret_unsure) {
    Conclave__Catalog__VolumeChange body = CONCLAVE__CATALOG__VOLUME_CHANGE__INIT;
    if (members) {
        body.machine = (char *)members->machine;
        body.service = (char *)members->service;
        body.side = (char *)members->side;
        body.has_repair = body.repair = members->repair;
        body.has_purge = body.purge = members->purge;
    }
    int rc =
        service_post(c, api_variant(action, API_BODY(move_volume, &body, ret, .number = volume->number)), ret_unsure);
    c->sent |= rc == 0 || *ret_unsure;
    return rc;
}
