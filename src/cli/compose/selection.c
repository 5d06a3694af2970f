/* SPDX-License-Identifier: Apache-2.0
 * Loads the project, and finds the deployed services that a command applies to. */
#include <stdlib.h>

#include "base/check.h"
#include "cli/compose/compose.h"
#include "cli/service/git_origin.h"
#include "cli/service/sequence.h"
#include "cli/service/stack_roles.h"
#include "services/body/tree.h"

bool compose_texts_have(struct stack_texts texts, const char *text) {
    for (size_t i = 0; i < texts.count; i++)
        if (!strcmp(texts.items[i], text)) return true;
    return false;
}

static int project_load(struct compose *c, struct stack_texts services, enum project_reading reading) {
    int rc = project_read_stack(&c->project, services, reading);
    if (rc) return rc;
    c->has_file = true;
    c->client.stack = arena_strndup(&c->client.arena, c->project.source, strlen(c->project.source));
    CHECK(c->client.stack);
    return reading == PROJECT_OFFLINE ? 0 : stack_roles_of_file(&c->client, &c->project.file);
}

int compose_load(struct compose *c, struct stack_texts services) {
    return project_load(c, services, PROJECT_DEPLOY);
}

int compose_repository_check(struct compose *c) {
    c->client.repository_confirmed |= c->dry_run;
    return repository_check_project(&c->project, c->client.stack);
}

int compose_load_offline(struct compose *c, struct stack_texts services) {
    return project_load(c, services, PROJECT_OFFLINE);
}

const struct tree *compose_value(const struct compose *c, const char *const *path) {
    const struct tree *value = c->project.stack.defined;
    for (; value && *path; path++) {
        const struct tree_item *item = tree_find(value, *path);
        value = item ? item->value : NULL;
    }
    return value;
}

/* As in Compose, -p without -f ignores the file in the current directory, which may belong to another project. */
static int stack_find(struct compose *c, struct stack_texts services) {
    struct service_client *client = &c->client;
    if (c->has_file) return 0;
    if (!client->stack || c->project.files.count) {
        const char *name = getenv("COMPOSE_PROJECT_NAME");
        int rc = project_load(c, services, PROJECT_TOLERANT);
        if (rc != ERR_NOT_FOUND || c->project.path || !name || !*name) return rc;
        client->stack = name;
    }
    int rc = stack_name_check(client->stack, &client->err);
    return rc ? rc : stack_roles_of_name(client, client->stack);
}

static struct deployed_service service_classify(const struct compose *c, const ServiceRow *row, ServiceView *view) {
    const struct compose_file *file = &c->project.file;
    struct deployed_service ret = {.key = row->stack_service, .view = view};
    ret.is_orphan = c->has_file && !stack_has_key(&c->project.stack, ret.key);
    ret.is_disabled = c->has_file && !ret.is_orphan;
    for (size_t i = 0; ret.is_disabled && i < file->count; i++)
        ret.is_disabled = strcmp(file->services[i].spec->stack_service, ret.key) != 0;
    return ret;
}

static bool is_selected(const struct compose *c, const ServiceRow *row, struct stack_texts services, unsigned also) {
    if (!row->stack || (row->one_off_of && !(also & DEPLOYED_ONE_OFFS))) return false;
    const struct deployed_service s = service_classify(c, row, NULL);
    for (size_t i = 0; row->one_off_of && i < services.count; i++) {
        char name[SERVICE_NAME_MAX + 1];
        stack_service_name(row->stack, services.items[i], name);
        if (!strcmp(name, row->one_off_of)) return true;
    }
    if (row->one_off_of && !services.count) return true;
    if (services.count) return compose_texts_have(services, s.key);
    return (!s.is_orphan || also & DEPLOYED_ORPHANS) && (!s.is_disabled || also & DEPLOYED_DISABLED);
}

static int name_check(struct compose *c, const ServiceView *all, const char *key) {
    if (!c->has_file || stack_has_key(&c->project.stack, key)) return 0;
    for (size_t i = 0; i < all->n_services; i++)
        if (all->services[i]->stack && !strcmp(all->services[i]->stack_service, key)) return 0;
    return err_set(&c->client.err, ERR_NOT_FOUND, "no such service: %.80s; see conclave compose config --services",
                   key);
}

int compose_deployed(struct compose *c, struct stack_texts services, unsigned also, struct deployed_services *ret) {
    struct service_client *client = &c->client;
    ServiceView *all = NULL;
    *ret = (struct deployed_services){0};
    int rc = stack_find(c, services);
    if (rc == 0 && !client->shows_only) rc = stack_roles_sure(client, client->stack);
    if (rc == 0) rc = services_of_source(client, client->stack, &all);
    if (rc == 0 && !all->n_services && !client->shows_only) rc = stack_roles_visible(client, client->stack);
    for (size_t i = 0; rc == 0 && i < services.count; i++)
        rc = name_check(c, all, services.items[i]);
    if (rc == 0) rc = compose_repository_check(c);
    if (rc) return rc;
    const char **names = arena_alloc(&client->arena, all->n_services * sizeof *names);
    ServiceView **views = arena_alloc(&client->arena, all->n_services * sizeof(ServiceView *));
    ret->items = arena_alloc(&client->arena, all->n_services * sizeof *ret->items);
    CHECK(names && views && ret->items);
    size_t count = 0;
    for (size_t i = 0; i < all->n_services; i++) {
        if (!is_selected(c, all->services[i], services, also)) continue;
        names[count] = all->services[i]->name;
        if (service_look(client, names[count], &client->arena, &views[count])) return client->err.code;
        count += views[count] && views[count]->services[0]->stack;
    }
    services_sequence(names, views, count, false);
    for (size_t i = 0; i < count; i++)
        ret->items[ret->count++] = service_classify(c, views[i]->services[0], views[i]);
    return 0;
}
