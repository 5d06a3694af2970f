/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/take_over.h"

#include <stdio.h>

#include "base/check.h"
#include "cli/service/volume_find.h"
#include "wire/container_values.h"

static const struct compose_service *service_by(const struct project *p, const char *name, bool in_stack) {
    for (const struct compose_service *s = p->file.services; s < p->file.services + p->file.count; s++)
        if (!strcmp(in_stack ? s->name : s->spec->stack_service, name)) return s;
    return NULL;
}

static int refuse(struct project *p, const char *what, const char *name) {
    const struct stack_remark *cause = p->plain.mistakes.first;
    if (p->not_plain && cause)
        fprintf(stderr, "conclave: %.60s: line %u: %s\n", basename(p->path), cause->line, cause->text);
    else if (p->not_plain)
        fprintf(stderr, "conclave: %.60s: %s\n", basename(p->path), p->plain.err.text);
    return err_set(&p->client->err, ERR_EXISTS,
                   "%.40s has run as a plain file, and its %s %.40s exists; conclave up --take-over restarts its "
                   "services as a stack, and keeps their volumes",
                   basename(p->path), what, name);
}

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
                          bool renames) {
    struct writers old = {0}, own = {0};
    if (!strcmp(volume->key, volume->name) || !volume_name_valid(volume->key) || is_mounted(running, volume->name))
        return 0;
    int rc = writers_find(p, volume->key, &old);
    if (rc == 0 && old.plain) rc = writers_find(p, volume->name, &own);
    bool taken = old.plain && (old.stack || is_mounted(running, volume->key));
    if (rc || own.stack || !old.plain || (!taken && old.other)) return rc;
    if (!taken && !permitted) return refuse(p, "volume", volume->key);
    if (!taken && !p->client->sent)
        fprintf(stderr, "conclave: note: the volume %.60s keeps its name and its files\n", volume->key);
    if (renames) volume_rename(p, volume);
    return 0;
}

int take_over_prepare(struct project *p, bool permitted, struct take_over *ret) {
    ServiceView *plain = NULL, *running = NULL;
    bool known = p->plain_source && strlen(p->plain_source) <= SERVICE_SOURCE_MAX;
    int rc = known ? services_of_source(p->client, p->plain_source, &plain) : 0;
    ret->count = 0;
    for (size_t i = 0; rc == 0 && plain && i < plain->n_services; i++) {
        const ServiceRow *s = plain->services[i];
        if (s->stack || !service_by(p, s->name, false)) continue;
        if (!permitted) return refuse(p, "service", s->name);
        ret->services[ret->count++] = s->name;
    }
    if (rc == 0 && known) rc = services_of_source(p->client, p->source, &running);
    for (struct stack_volume *volume = p->stack.volumes; rc == 0 && known && volume; volume = volume->next)
        rc = volume_prepare(p, running, volume, permitted, ret->count == 0);
    return rc;
}
