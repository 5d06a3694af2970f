/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/take_over.h"

#include <stdio.h>

#include "base/check.h"
#include "cli/service/volume_find.h"
#include "cli/term/plain.h"
#include "conclave/admin.pb-c.h"
#include "services/spec/spec_paths.h"
#include "wire/container_values.h"

static const struct compose_service *service_by(const struct project *p, const char *name, bool in_stack) {
    for (const struct compose_service *s = p->file.services; s < p->file.services + p->file.count; s++)
        if (!strcmp(in_stack ? s->name : s->spec->stack_service, name)) return s;
    return NULL;
}

static int refuse(struct project *p, const char *what, const char *name) {
    const struct stack_remark *cause = p->plain.mistakes.first;
    if (p->not_plain && cause)
        fprintf(stderr, "conclave: %.60s can no longer be deployed as a plain file: line %u: %s\n", basename(p->path),
                cause->line, cause->text);
    else if (p->not_plain)
        fprintf(stderr, "conclave: %.60s can no longer be deployed as a plain file: %s\n", basename(p->path),
                p->plain.err.text);
    return err_set(&p->client->err, ERR_EXISTS,
                   "%.40s was deployed as a plain file, and its %s %.40s still exists; add --take-over to restart the "
                   "services as a stack and keep their volumes",
                   basename(p->path), what, name);
}

/* ---- volumes ---- */

static void name_replace(struct project *p, char **texts, size_t count, const char *from, const char *to) {
    size_t len = strlen(from);
    for (size_t i = 0; i < count; i++) {
        if (strncmp(texts[i], from, len) != 0 || (texts[i][len] && texts[i][len] != ':')) continue;
        char *made = arena_alloc(&p->client->arena, strlen(to) + strlen(texts[i] + len) + 1);
        CHECK(made);
        (void)stpcpy(stpcpy(made, to), texts[i] + len);
        texts[i] = made;
    }
}

static void volume_rename(struct project *p, struct stack_volume *volume) {
    for (size_t i = 0; i < p->file.count; i++) {
        Conclave__Services__Spec *spec = p->file.services[i].spec;
        name_replace(p, spec->volumes, spec->n_volumes, volume->name, volume->key);
        name_replace(p, spec->caches, spec->n_caches, volume->name, volume->key);
        name_replace(p, spec->replicated, spec->n_replicated, volume->name, volume->key);
        name_replace(p, spec->per_copy, spec->n_per_copy, volume->name, volume->key);
        name_replace(p, spec->beside, spec->n_beside, volume->name, volume->key);
        name_replace(p, spec->no_copy, spec->n_no_copy, volume->name, volume->key);
    }
    volume->name = volume->key;
}

struct writers {
    bool plain, stack, other; /* who has written the volume that has the file's own name for it */
};

static bool is_mounted(const ServiceView *all, const char *name) {
    for (size_t i = 0; i < all->n_services; i++)
        for (size_t k = 0; k < all->services[i]->n_volumes; k++)
            if (!strcmp(all->services[i]->volumes[k], name)) return true;
    return false;
}

static int writers_find(struct project *p, const char *name, struct writers *ret) {
    VolumeList *list = NULL;
    int rc = volumes_get(p->client, &(struct volume_query){.name = name}, &p->client->arena, &list);
    for (size_t i = 0; rc == 0 && i < list->n_volumes; i++)
        for (size_t k = 0; k < list->volumes[i]->n_users; k++) {
            const Conclave__Catalog__VolumeUser *user = list->volumes[i]->users[k];
            if (!user->source || !user->writes) continue;
            bool in_stack = !strcmp(user->source, p->source) && service_by(p, user->service, true);
            bool plain = !in_stack && p->plain_source && !strcmp(user->source, p->plain_source);
            ret->stack |= in_stack;
            ret->plain |= plain;
            ret->other |= !plain && !in_stack && user->exists;
        }
    return rc == ERR_INCOMPATIBLE ? 0 : rc;
}

static int volume_prepare(struct project *p, const ServiceView *running, struct stack_volume *volume, bool permitted,
                          bool renames, bool reports) {
    struct writers old = {0}, own = {0};
    if (!strcmp(volume->key, volume->name) || !volume_name_valid(volume->key) || is_mounted(running, volume->name))
        return 0;
    int rc = writers_find(p, volume->key, &old);
    if (rc == 0 && old.plain) rc = writers_find(p, volume->name, &own);
    bool taken = old.plain && (old.stack || is_mounted(running, volume->key));
    if (rc || own.stack || !old.plain || (!taken && old.other)) return rc;
    if (!taken && !permitted) return refuse(p, "volume", volume->key);
    if (!taken && reports)
        fprintf(stderr, "conclave: note: the name and contents of volume %.60s are preserved\n", volume->key);
    if (renames) volume_rename(p, volume);
    return 0;
}

/* ---- host paths ---- */

static bool mounts_near(const Conclave__Services__Spec *spec, const char *path, bool writing) {
    char own[HOST_PATH_BYTES];
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (spec_host_path(spec, i, own) && !host_path_is_system(own) && host_paths_overlap(own, path) &&
            (!writing || spec_mount_writes(spec, i)))
            return true;
    return false;
}

static bool has_single_writer(const struct project *p, const char *path) {
    for (const struct compose_service *s = p->file.services; s < p->file.services + p->file.count; s++)
        if (!s->spec->global && s->count <= 1 && !spec_path_is_shared(s->spec, path) &&
            mounts_near(s->spec, path, true))
            return true;
    return false;
}

/* Finds a path of the plain service that its successor would look for on any machine. A reader follows its writer. */
static bool path_find(const struct project *p, const Conclave__Services__Spec *spec,
                      const Conclave__Services__Spec *old, char ret[HOST_PATH_BYTES]) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (spec_host_path(spec, i, ret) && !host_path_is_system(ret) && !spec_path_is_shared(spec, ret) &&
            mounts_near(old, ret, false) && (spec_mount_writes(spec, i) || !has_single_writer(p, ret)))
            return true;
    return false;
}

struct machine {
    const char *agent, *host;
};

/* Finds where the slot's copy runs, or else where its last one ran. */
static bool machine_find(const CopyRow *copy, struct machine *ret) {
    *ret = copy->started_wall_ms ? (struct machine){copy->agent, copy->host} : (struct machine){0};
    for (size_t i = 0; !ret->host && i < copy->n_ends; i++)
        if (copy->ends[i]->started_wall_ms) *ret = (struct machine){copy->ends[i]->agent, copy->ends[i]->host};
    return ret->agent && ret->host;
}

static bool is_pinned(const Conclave__Services__Spec *spec, struct machine to) {
    struct constraint c;
    for (size_t i = 0; i < spec->n_constraints; i++)
        if (constraint_read(spec->constraints[i], &c, NULL) == 0 && c.equal && c.subject != CONSTRAINT_ATTRIBUTE &&
            !strcmp(c.value, c.subject == CONSTRAINT_ID ? to.agent : to.host))
            return true;
    return false;
}

/* Who may not list the agents has to write the constraint. */
static bool is_only_machine(struct service_client *c, struct machine machine) {
    const Conclave__Admin__Agents *all = NULL;
    if (service_get(c, API(list_agents, &all))) return false;
    return all->n_agents == 1 && !strcmp(all->agents[0]->hostname, machine.host);
}

/* A plain service gives its host paths no home, so only a constraint leads its successor to the files. Returns 1 if it
 * lacks that, and says so. */
static int paths_check(struct project *p, const char *name) {
    const struct compose_service *service = service_by(p, name, false);
    struct machine first = {0}, machine;
    char path[HOST_PATH_BYTES], line[1200];
    ServiceView *view = NULL;
    if (service->spec->global || !spec_has_host_paths(service->spec)) return 0;
    int rc = service_look(p->client, name, &p->client->arena, &view);
    if (rc || !view || (service->count > 1 && view->services[0]->count > 1)) return rc;
    if (!path_find(p, service->spec, service_wanted(view).spec, path)) return 0;
    for (size_t i = 0; i < view->n_copies; i++) {
        if (!machine_find(view->copies[i], &machine)) continue;
        if (is_pinned(service->spec, machine)) return 0;
        if (!first.host) first = machine;
    }
    if (!first.host || is_only_machine(p->client, first)) return 0;
    (void)snprintf(line, sizeof line,
                   "%.64s stores data in %.200s on %.255s, but the stack could start it on another machine with an "
                   "empty directory; add \"node.hostname == %.255s\" to its deploy.placement.constraints, or list the "
                   "path in x-shared-paths if every machine has the files",
                   name, path, first.host, first.host);
    text_plain(line);
    fprintf(stderr, "conclave: %s\n", line);
    return 1;
}

static int all_paths_check(struct project *p, const struct take_over *plain) {
    bool refused = false;
    for (size_t i = 0; i < plain->count; i++) {
        int rc = paths_check(p, plain->services[i]);
        if (rc < 0) return rc;
        refused |= rc > 0;
    }
    if (!refused) return 0;
    return err_set(&p->client->err, ERR_EXISTS,
                   "--take-over could reschedule services without their host path data; edit the file as described "
                   "above and try again");
}

static int volumes_prepare(struct project *p, bool permitted, bool renames, bool reports) {
    ServiceView *running = NULL;
    int rc = services_of_source(p->client, p->source, &running);
    for (struct stack_volume *volume = p->stack.volumes; rc == 0 && volume; volume = volume->next)
        rc = volume_prepare(p, running, volume, permitted, renames, reports);
    return rc;
}

int take_over_volumes(struct project *p) {
    return volumes_prepare(p, true, true, false);
}

int take_over_prepare(struct project *p, bool permitted, struct take_over *ret) {
    ServiceView *plain = NULL;
    bool known = p->plain_source && strlen(p->plain_source) <= SERVICE_SOURCE_MAX;
    int rc = known ? services_of_source(p->client, p->plain_source, &plain) : 0;
    ret->count = 0;
    for (size_t i = 0; rc == 0 && plain && i < plain->n_services; i++) {
        const ServiceRow *s = plain->services[i];
        if (s->stack || !service_by(p, s->name, false)) continue;
        if (!permitted) return refuse(p, "service", s->name);
        ret->services[ret->count++] = s->name;
    }
    if (rc == 0) rc = all_paths_check(p, ret);
    return rc || !known ? rc : volumes_prepare(p, permitted, ret->count == 0, true);
}
