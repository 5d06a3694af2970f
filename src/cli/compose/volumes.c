/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/volumes.h"

#include <stdio.h>

#define NAMED_PATH_BYTES 60 /* spec_anonymous_volume truncates longer paths */
#define DASHES_MAX       16

/* Returns what follows "PREFIX_", or NULL. `name` may be NULL. */
static const char *after_prefix(const char *name, const char *prefix) {
    size_t len = strlen(prefix);
    return name && !strncmp(name, prefix, len) && name[len] == '_' ? name + len + 1 : NULL;
}

static const struct stack_volume *definition_of(const struct compose *c, const char *name) {
    const struct stack_volume *v = c->project.stack.volumes;
    while (v && strcmp(v->name, name) != 0)
        v = v->next;
    return v;
}

static bool has_foreign_user(const struct compose *c, const VolumeRow *volume) {
    for (size_t i = 0; i < volume->n_users; i++)
        if (volume->users[i]->source && strcmp(volume->users[i]->source, c->client.stack) != 0) return true;
    return false;
}

static bool is_used_by_stack(const struct compose *c, const VolumeRow *volume) {
    for (size_t i = 0; i < volume->n_users; i++)
        if (volume->users[i]->source && !strcmp(volume->users[i]->source, c->client.stack)) return true;
    return false;
}

/* Two stacks can give a volume the same name. It then belongs to those that have written to it. */
static const char *foreign_owner(const struct compose *c, const VolumeRow *volume) {
    const char *owner = NULL;
    for (size_t i = 0; i < volume->n_users; i++) {
        const Conclave__Catalog__VolumeUser *user = volume->users[i];
        if (!user->writes) continue;
        if (user->source && !strcmp(user->source, c->client.stack)) return NULL;
        owner = user->service;
    }
    return owner;
}

static bool is_anonymous_at(const struct compose *c, const char *name, const char *key, const char *path) {
    char expected[VOLUME_NAME_MAX + 1];
    spec_anonymous_volume(c->client.stack, key, path, strcspn(path, ":"), expected);
    return !strcmp(name, expected);
}

/* An image can declare anonymous volumes, so only their names identify them. A named volume that ends in a date
 * has the same form, so the checksum is verified. Each '-' in the name may stand for a '/' in the path. */
static bool is_anonymous_of(const struct compose *c, const char *name, const char *key) {
    const char *rest = after_prefix(after_prefix(name, c->client.stack), key), *sum = rest ? strrchr(rest, '_') : NULL;
    char path[NAMED_PATH_BYTES + 1], *dashes[DASHES_MAX];
    size_t count = 0;
    if (!sum || strlen(sum + 1) != 8 || strspn(sum + 1, "0123456789abcdef") != 8) return false;
    int len = snprintf(path, sizeof path, "/%.*s", (int)(sum - rest), rest);
    if (len >= NAMED_PATH_BYTES) return len == NAMED_PATH_BYTES;
    for (char *at = path; count < DASHES_MAX && (at = strchr(at, '-')); at++)
        dashes[count++] = at;
    for (unsigned choice = 0; choice < 1u << count; choice++) {
        for (size_t i = 0; i < count; i++)
            *dashes[i] = (choice >> i & 1) ? '-' : '/';
        if (is_anonymous_at(c, name, key, path)) return true;
    }
    return false;
}

static bool has_anonymous(const struct compose *c, const Conclave__Services__Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *colon = strstr(spec->volumes[i], ":/");
        if (colon && is_anonymous_at(c, name, spec->stack_service, colon + 1)) return true;
    }
    return is_anonymous_of(c, name, spec->stack_service);
}

static bool service_mounts(const ServiceRow *service, const VolumeRow *volume) {
    const struct stack_texts names = {(const char *const *)service->volumes, service->n_volumes};
    return !strcmp(service->role, volume->role) && compose_texts_have(names, volume->name);
}

static bool is_in_scope(const struct compose *c, struct deployed_services services, enum volume_scope scope,
                        const VolumeRow *volume) {
    const struct stack_volume *defined = definition_of(c, volume->name);
    const char *suffix = after_prefix(volume->name, c->client.stack);
    bool mounted = false, anonymous = false;
    for (size_t i = 0; i < services.count; i++) {
        mounted |= service_mounts(services.items[i].view->services[0], volume);
        anonymous |= has_anonymous(c, service_wanted(services.items[i].view).spec, volume->name);
    }
    for (size_t i = 0; scope == VOLUMES_OF_PROJECT && i < c->project.file.count; i++)
        anonymous |= has_anonymous(c, c->project.file.services[i].spec, volume->name);
    if (volume->persistent || (!mounted && scope != VOLUMES_OF_PROJECT)) return false;
    if (defined && defined->external) return false;
    if (defined && defined->declared && c->has_file) return scope != VOLUMES_ANONYMOUS;
    if (!suffix || !(mounted || is_used_by_stack(c, volume)) || has_foreign_user(c, volume)) return false;
    if (!strcmp(suffix, "local") || after_prefix(suffix, "local")) return false; /* a relative bind mount */
    return anonymous || (!c->has_file && scope != VOLUMES_ANONYMOUS);
}

static const char *remaining_user(const ServiceView *all, struct deployed_services services, const VolumeRow *volume) {
    for (size_t i = 0; i < all->n_services; i++) {
        const ServiceRow *s = all->services[i];
        bool uses = service_mounts(s, volume);
        for (size_t k = 0; k < volume->n_users; k++)
            uses |= volume->users[k]->exists && !strcmp(volume->users[k]->service, s->name);
        for (size_t k = 0; uses && k < services.count; k++)
            uses = strcmp(services.items[k].view->services[0]->name, s->name) != 0;
        if (uses) return s->name;
    }
    return NULL;
}

/* Without a file or a service, nothing identifies the role, and the volumes may be those of another team's stack. */
static int roles_check(struct compose *c, const VolumeList *list) {
    for (size_t i = 0; !c->client.roles.count && !c->client.role && i < list->n_volumes; i++)
        if (strcmp(list->volumes[i]->role, "*") != 0)
            return err_set(&c->client.err, ERR_EXISTS,
                           "nothing was removed: stack %s has no services, and volume %.60s belongs to role %.40s; "
                           "specify the role with --role",
                           c->client.stack, list->volumes[i]->name, list->volumes[i]->role);
    return 0;
}

int compose_volumes_select(struct compose *c, struct deployed_services services, enum volume_scope scope,
                           VolumeList **ret) {
    struct service_client *client = &c->client;
    ServiceView *all = NULL;
    size_t count = 0;
    if (c->has_file && c->project.stack.mistakes.count)
        return err_set(&client->err, ERR_PARSE,
                       "cannot tell which volumes to delete, because the file has errors; see conclave compose config");
    int rc = services_all(client, &all);
    if (rc == 0) rc = volumes_get(client, &(struct volume_query){0}, &client->arena, ret);
    if (rc) return rc;
    for (size_t i = 0; i < (*ret)->n_volumes; i++) {
        VolumeRow *volume = (*ret)->volumes[i];
        if (!is_in_scope(c, services, scope, volume)) continue;
        const char *user = remaining_user(all, services, volume);
        const char *owner = foreign_owner(c, volume);
        if (user)
            service_say(client, "volume %s is kept, because %s uses it", volume->name, user);
        else if (owner)
            service_say(client, "volume %s is kept, because it has the data of %s, which is not in this stack",
                        volume->name, owner);
        else if (volume->restore_job)
            return err_set(&client->err, ERR_EXISTS,
                           "nothing was removed: volume %.60s is being restored; wait, or run conclave volume restore "
                           "--cancel",
                           volume->name);
        else
            (*ret)->volumes[count++] = volume;
    }
    (*ret)->n_volumes = count;
    rc = roles_check(c, *ret);
    for (size_t i = 0; rc == 0 && i < count; i++)
        (void)volume_full_disk_warn(client, (*ret)->volumes[i]);
    return rc;
}

int compose_volumes_delete(struct compose *c, const VolumeList *list, uint64_t *ret_trash_ms) {
    for (size_t i = 0; list && i < list->n_volumes; i++) {
        const VolumeRow *v = list->volumes[i];
        if (c->dry_run) service_say(&c->client, "%s on %s: would be deleted", v->name, v->machine);
        int rc = c->dry_run ? 0 : volume_remove(&c->client, v, ret_trash_ms);
        if (rc && rc != ERR_NOT_FOUND) return err_wrap(&c->client.err, "cannot delete volume %.80s", v->name);
    }
    return 0;
}

void compose_volumes_describe(struct intent *intent, const VolumeList *list, struct volume_removal **removals) {
    Conclave__Deployments__Intent *m = &intent->message;
    for (size_t i = 0; list && i < list->n_volumes; i++) {
        *removals = intent_list_grow(intent, *removals, m->n_delete_volumes, sizeof **removals);
        (*removals)[m->n_delete_volumes] = volume_removal_prepare(intent->client, list->volumes[i]);
        m->delete_volumes = intent_list_grow(intent, m->delete_volumes, m->n_delete_volumes, sizeof *m->delete_volumes);
        m->delete_volumes[m->n_delete_volumes++] = list->volumes[i]->number;
    }
}

int compose_volumes_report(struct intent *intent, const struct volume_removal *removals, uint64_t *ret_trash_ms) {
    const Conclave__Deployments__Report *report = intent->status->report;
    for (size_t i = 0; i < intent->message.n_delete_volumes; i++) {
        const Conclave__Catalog__VolumeChanged *result = NULL;
        for (size_t k = 0; report && k < report->n_volumes; k++)
            if (report->volumes[k]->number == removals[i].volume->number) result = report->volumes[k]->result;
        int rc = volume_removal_report(intent->client, &removals[i], result, ret_trash_ms);
        if (rc) return rc;
    }
    return 0;
}
