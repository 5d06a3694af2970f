/* SPDX-License-Identifier: Apache-2.0
 * conclave volume give hands a volume to another role. It copies the files and then sets the original aside, so a
 * failure at any point leaves the original intact. It never deletes or overwrites data. */
#include <string.h>

#include "cli/term/interrupt.h"
#include "cli/volume/transfer.h"
#include "wire/names.h"

struct gift {
    struct service_client client;
    const char *from, *to; /* roles; `from` may be NULL */
};

static bool is_source(const struct gift *g, const VolumeRow *v) {
    return v->current && strcmp(v->role, g->to) != 0 && (!g->from || !strcmp(v->role, g->from));
}

/* Even a stopped service would later start on an empty volume. */
static int source_check(const VolumeRow *v, struct err *err) {
    if (*v->name == '/' || v->persistent)
        return err_set(err, ERR_EXISTS, "%.100s is a host path or a framework's volume, and cannot change its role",
                       v->name);
    for (size_t i = 0; i < v->n_users; i++)
        if (v->users[i]->exists || v->users[i]->task)
            return err_set(err, ERR_EXISTS,
                           "%.63s still uses volume %.60s; first remove it with conclave down, which keeps the volume",
                           v->users[i]->service, v->name);
    if (!v->agent_id || !v->reachable || strcmp(v->state, "kept") != 0)
        return err_set(err, ERR_EXISTS, "volume %.60s on %.60s is currently unavailable; see conclave volume show",
                       v->name, v->machine);
    return 0;
}

/* An unused volume on another machine can be left by an interrupted transfer of several directories. */
static bool is_in_the_way(const VolumeRow *target, const VolumeRow *source) {
    return target->n_users || (target->agent_id && !strcmp(target->agent_id, source->agent_id));
}

static int volumes_check(struct gift *g, const char *name, VolumeList **ret) {
    struct service_client *c = &g->client;
    const char *role = NULL;
    int rc = volumes_get(c, &(struct volume_query){.name = name}, &c->arena, ret);
    if (rc) return rc;
    const VolumeList *list = *ret;
    for (size_t i = 0; i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        if (!is_source(g, v)) continue;
        if (role && strcmp(role, v->role) != 0)
            return err_set(&c->err, ERR_EXISTS,
                           "roles %.40s and %.40s both have a volume named %.60s; select one with --role", role,
                           v->role, name);
        role = v->role;
        if (source_check(v, &c->err)) return c->err.code;
        for (size_t k = 0; k < list->n_volumes; k++)
            if (!strcmp(list->volumes[k]->role, g->to) && is_in_the_way(list->volumes[k], v))
                return err_set(&c->err, ERR_EXISTS,
                               "role %.30s already has a volume with this name; if you do not need its data, stop its "
                               "services and run conclave volume rm %.70s --role '%.30s'",
                               g->to, name, g->to);
    }
    if (role) return 0;
    return err_set(&c->err, ERR_NOT_FOUND,
                   "volume %.60s not found outside role %.40s; see conclave volume ls, or ask an administrator", name,
                   g->to);
}

/* A service that was deployed during the transfer keeps the original. */
static int original_set_aside(struct service_client *c, const VolumeRow *v) {
    Conclave__Catalog__VolumeChanged *changed = NULL;
    VolumeList *list = NULL;
    bool unsure = false;
    int rc = volumes_get(c, &(struct volume_query){.name = v->name, .role = v->role}, &c->arena, &list);
    const VolumeRow *now = rc ? NULL : volume_of_number(list, v->number);
    if (now) rc = source_check(now, &c->err);
    if (rc == 0) rc = volume_send(c, v, API_abandon_volume, NULL, &changed, &unsure);
    if (rc) return err_wrap(&c->err, "the files were copied, but the original was not set aside");
    if (c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    return 0;
}

static int directory_give(struct gift *g, const VolumeRow *v) {
    struct service_client *c = &g->client;
    int rc = volume_copy_to_role(&c->o, v, g->to, &c->err);
    if (rc) return interrupted() ? EXIT_INTERRUPTED : rc;
    rc = original_set_aside(c, v);
    if (rc) return rc;
    service_say(c, "%s on %s: given to role %s", v->name, v->machine, g->to);
    if (v->replication) service_say(c, "  It is replicated again when a service mounts it with x-replicated: true.");
    service_say(c, "  The original is set aside. To delete it, run: conclave volume rm %s --role '%s' --machine %s",
                v->name, v->role, v->machine);
    return 0;
}

static int volumes_give(struct gift *g, char **names, int count) {
    VolumeList *list = NULL;
    int rc = 0;
    if (!role_valid(g->to)) return err_set(&g->client.err, ERR_INVALID, "invalid role '%.40s': " ROLE_RULE, g->to);
    for (int n = 1; n < count && rc == 0; n++)
        rc = volumes_check(g, names[n], &list);
    interrupt_catch();
    for (int n = 0; n < count && rc == 0; n++) {
        rc = volumes_check(g, names[n], &list);
        for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
            if (is_source(g, list->volumes[i])) rc = directory_give(g, list->volumes[i]);
    }
    return rc;
}

CLI_COMMAND("volume", "give", volume_give_main, "VOLUME... ROLE", .help = "hand volumes over to another role",
            .about =
                "Remove the services that use the volumes first. The files are copied to the new role on the same\n"
                "machine, and the originals are set aside until you delete them.");
int volume_give_main(int argc, char **argv) {
    static struct gift g;
    const struct flag table[] = {
        OPTION_FLAGS(g.client.o),
        {"role", FLAG_STRING, &g.from, 1, 255, false, "ROLE", "role that currently owns the volumes"},
        {0}};
    int rest, code;
    if (service_client_begin(&g.client, table, argc, argv, &rest, &code)) return code;
    g.to = argv[argc - 1];
    return service_client_end(&g.client, volumes_give(&g, argv + rest, argc - rest - 1));
}
