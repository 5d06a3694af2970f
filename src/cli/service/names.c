/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/nearest.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/client/lookup.h"
#include "cli/service/git_origin.h"
#include "cli/service/project.h"
#include "services/marathon/app.h"

#define HINT_MS     10000
#define ID_SUFFIXES 2 /* the id of a task is SERVICE.COPY.ATTEMPT */

int service_source_check(struct service_client *c, const ServiceView *view, const char *source, const char *advice) {
    const ServiceRow *s = view ? view->services[0] : NULL;
    if (!s || !s->source || !source || !strcmp(s->source, source)) return 0;
    return err_set(&c->err, ERR_EXISTS, "%s belongs to another %s, %.80s; %s", s->name, s->stack ? "stack" : "file",
                   s->source, advice);
}

static struct project *project_here(struct service_client *c) {
    struct project *p = calloc(1, sizeof *p);
    CHECK(p);
    p->client = c;
    return p;
}

/* ---- one service ---- */

/* Leaves *ret alone unless the stack has that service. */
static int in_stack_find(struct service_client *c, const char *stack, const char *key, ServiceView **ret) {
    char name[SERVICE_NAME_MAX + 1];
    ServiceView *view = NULL;
    if (!stack || stack_name_check(stack, NULL) || !stack_key_valid(key)) return 0;
    stack_service_name(stack, key, name);
    int rc = service_look(c, name, &c->arena, &view);
    const ServiceRow *s = view ? view->services[0] : NULL;
    if (s && s->stack && !strcmp(s->stack, stack) && service_role_meant(c, s->role)) *ret = view;
    return rc;
}

/* The same for the stack of the file in this directory, which has been opened. */
static int in_file_find(struct project *p, const char *key, ServiceView **ret) {
    struct service_client *c = p->client;
    const struct stack_roles before = c->roles;
    ServiceView *view = NULL;
    int rc = in_stack_find(c, p->stack.name, key, &view);
    if (rc == 0 && view) rc = project_read_roles(p, p->stack.name);
    const char *role = rc == 0 && view ? view->services[0]->role : NULL;
    bool assumed = role && c->roles.assumed && !strcmp(c->roles.assumed, role);
    if (role && service_role_meant(c, role) && (c->shows_only || !assumed)) *ret = view;
    c->roles = before;
    return rc;
}

/* *ret is the service that has exactly this name, or NULL. That one stays if it is of the file in this directory. */
static int beside_find(struct service_client *c, const char *key, ServiceView **ret) {
    const ServiceRow *exact = *ret ? (*ret)->services[0] : NULL;
    /* Without a quorum no master can say that a name does not exist. */
    if ((exact && (exact->stack || c->stale)) || !project_usual_file()) return 0;
    struct project *p = project_here(c);
    project_read_stack_name(p);
    bool own = exact && exact->source && p->plain_source && !strcmp(exact->source, p->plain_source);
    int rc = own ? 0 : in_file_find(p, key, ret);
    project_done(p);
    free(p);
    return rc;
}

static bool is_batch(struct service_client *c, const char *name) {
    const Conclave__BatchApi__Batches *list = NULL;
    struct err ignored;
    uint64_t number;
    if (number_parse(name, strlen(name), UINT64_MAX, &number))
        return api_read(&c->o, API(get_batch, NULL, .number = number, .brief = true), HINT_MS, NULL, &ignored) == 0;
    int rc = api_read(&c->o, API(list_batches, &list, .limit = 1, .name = name), HINT_MS, &c->arena, &ignored);
    return rc == 0 && list->n_batches > 0;
}

/* A script that says db never meant the db of somebody's stack, so only a command that changes nothing may guess. */
static int guess_refuse(struct service_client *c, const char *name, const ServiceRow *found) {
    c->meant_a_stack = true;
    return err_set(&c->err, ERR_NOT_FOUND, "service or job %.60s not found; for the service in stack %.60s, use %s",
                   name, found->stack, found->name);
}

static int anywhere_find(struct service_client *c, const char *name, ServiceView **ret) {
    ServiceView *all = NULL;
    const ServiceRow *found = NULL;
    const char *meant = NULL;
    unsigned best = NEAREST_FAR;
    (void)services_all(c, &all);
    for (size_t i = 0; all && i < all->n_services; i++) {
        const ServiceRow *s = all->services[i];
        if (!service_role_meant(c, s->role)) continue;
        unsigned distance = nearest_distance(name, strlen(name), s->name, strlen(s->name));
        if (distance < best) best = distance, meant = s->name;
        if (!s->stack || !s->stack_service || strcmp(s->stack_service, name) != 0) continue;
        c->meant_a_stack = found != NULL;
        if (found)
            return err_set(&c->err, ERR_EXISTS, "%.60s exists in multiple stacks; specify %s or %s", name, found->name,
                           s->name);
        found = s;
    }
    if (found && !c->shows_only) return guess_refuse(c, name, found);
    int rc = found ? service_look(c, found->name, &c->arena, ret) : service_name_check(name, &c->err);
    if (!found && is_batch(c, name))
        return err_set(&c->err, rc ? rc : ERR_NOT_FOUND,
                       "%s is a batch, not a service or job; use conclave batch show, logs or cancel", name);
    if (rc || *ret) return rc;
    if (meant) return err_set(&c->err, ERR_NOT_FOUND, "service or job %s not found; did you mean %s?", name, meant);
    return err_set(&c->err, ERR_NOT_FOUND, "service or job %s not found; see conclave ps", name);
}

int service_need(struct service_client *c, const char *name, ServiceView **ret) {
    char of_app[SERVICE_NAME_MAX + 1], id[APP_ID_BYTES];
    *ret = NULL;
    if (strchr(name, '/') && app_id_resolve("/", name, id) && id[1]) name = app_service_name(id, of_app);
    int rc = stack_key_valid(name) ? in_stack_find(c, c->stack, name, ret) : service_name_check(name, &c->err);
    if (rc || *ret) return rc;
    if (service_name_check(name, NULL) == 0) rc = service_look(c, name, &c->arena, ret);
    if (rc == 0 && *ret && !service_role_meant(c, (*ret)->services[0]->role))
        return err_set(&c->err, ERR_NOT_FOUND, "%s belongs to another role, %.80s; use --role to select that role",
                       name, (*ret)->services[0]->role);
    const char *stack = *ret ? (*ret)->services[0]->stack : NULL;
    if (rc == 0 && c->stack && (!stack || strcmp(stack, c->stack) != 0))
        return err_set(&c->err, ERR_NOT_FOUND, "stack %s has no service %.60s; see conclave ps -p %s", c->stack, name,
                       c->stack);
    if (rc == 0) rc = beside_find(c, name, ret);
    return rc || *ret ? rc : anywhere_find(c, name, ret);
}

/* The name of a service in a stack's file may have dots too, so the longest one that exists is meant. */
static int service_of_task(struct service_client *c, const char *text, size_t *ret_len, ServiceView **ret) {
    char key[TASK_NAME_BYTES];
    (void)snprintf(key, sizeof key, "%s", text);
    for (unsigned cut = 0;; cut++) {
        int rc = service_need(c, key, ret);
        char *dot = strrchr(key, '.');
        *ret_len = strlen(key);
        if ((rc != ERR_NOT_FOUND && rc != ERR_INVALID) || c->meant_a_stack || !dot || cut == ID_SUFFIXES) return rc;
        *dot = '\0';
    }
}

int service_need_of(struct service_client *c, const char *copy, ServiceView **ret) {
    char name[2 * SERVICE_NAME_MAX];
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(copy, "."), copy);
    int rc = service_need(c, name, ret);
    if ((rc != ERR_NOT_FOUND && rc != ERR_INVALID) || c->meant_a_stack || !strchr(copy, '.')) return rc;
    const struct err first = c->err;
    size_t len;
    if (service_of_task(c, copy, &len, ret) == 0) return 0;
    c->err = first;
    return rc;
}

/* ---- a service in the place of a program ---- */

static int meant_command_name(struct service_client *c, const ServiceRow *s, const char *first, char *const *words,
                              size_t count) {
    struct buf rest;
    if (s->job)
        return err_set(&c->err, ERR_INVALID,
                       "%.60s is a job and accepts no arguments: use conclave job run %s instead. To run a program "
                       "with that name, put -- before it",
                       first, s->name);
    buf_init(&rest, 80);
    (void)buf_append_str(&rest, *words + strlen(first));
    for (size_t i = 1; i < count; i++)
        (void)buf_printf(&rest, words[i][strcspn(words[i], " \t$;&|<>*\"")] ? " '%s'" : " %s", words[i]);
    bool fits = rest.len && !rest.failed;
    (void)err_set(&c->err, ERR_INVALID,
                  "%.60s is a service: use conclave stack run %s%.*s for a one-off container. To run a program with "
                  "that name, put -- before it",
                  first, s->name, fits ? (int)rest.len : 8, fits ? (const char *)rest.data : " COMMAND");
    buf_done(&rest);
    return ERR_INVALID;
}

static bool is_in_stack(const ServiceRow *s, const char *stack) {
    return stack && s->stack && !strcmp(s->stack, stack);
}

/* `stack` is that of the Compose file in this directory, or NULL. Its services are preferred. */
static int namesake_find(struct service_client *c, const char *word, const char *stack, const ServiceRow **ret) {
    ServiceView *view = NULL;
    int rc = services_all(c, &view);
    for (size_t i = 0; rc == 0 && i < view->n_services; i++) {
        const ServiceRow *s = view->services[i];
        bool matches =
            ((s->stack || s->job) && !strcmp(s->name, word)) || (s->stack_service && !strcmp(s->stack_service, word));
        if (matches && (!*ret || is_in_stack(s, stack))) *ret = s;
    }
    return rc;
}

static void namesake_warn(const ServiceRow *s, const char *word) {
    fprintf(stderr,
            "conclave: warning: treating %s as a program; to run the %s %s instead, use conclave %s run %s%s. Put -- "
            "before the program to silence this warning\n",
            word, s->job ? "job" : "service", s->name, s->job ? "job" : "stack", s->name, s->job ? "" : " COMMAND");
}

int service_as_program_check(struct service_client *c, char *const *words, size_t count, bool anywhere) {
    const ServiceRow *found = NULL;
    char first[STACK_KEY_MAX + 2];
    if (!count || !strcmp(words[-1], "--")) return 0;
    (void)snprintf(first, sizeof first, "%.*s", (int)strcspn(*words, " "), *words); /* it may be a line for a shell */
    if (!stack_key_valid(first)) return 0;
    struct project *p = project_here(c);
    ServiceView *view = NULL;
    if (project_usual_file()) project_read_stack_name(p);
    /* A command beside a file that has no such service asks no master. */
    int rc = p->stack.name && project_has_service(p, first) ? in_stack_find(c, p->stack.name, first, &view) : 0;
    if (view) found = view->services[0];
    if (rc == 0 && !found && anywhere) rc = namesake_find(c, first, p->stack.name, &found);
    bool is_local = found && is_in_stack(found, p->stack.name);
    project_done(p);
    free(p);
    if (is_local) return meant_command_name(c, found, first, words, count);
    if (found) namesake_warn(found, first);
    return rc == ERR_NO_QUORUM ? rc : 0; /* who may not list the services may still run a command */
}

/* ---- several ---- */

static int existing_take(struct service_client *c, const struct project *p, struct service_names *ret) {
    int rc = 0;
    ret->source = p->source;
    for (size_t i = 0; i < p->file.count && i < COMPOSE_FILE_SERVICES && rc == 0; i++) {
        const char *name = arena_strndup(&c->arena, p->file.services[i].name, strlen(p->file.services[i].name));
        ServiceView *view = NULL;
        CHECK(name);
        if (!p->is_stack) rc = service_look(c, name, &c->arena, &view);
        if ((view && service_role_meant(c, view->services[0]->role)) || p->is_stack)
            ret->items[ret->count++] = name;
        else if (rc == 0)
            fprintf(stderr, "conclave: note: skipping %s from %s because the service does not exist\n", name, p->path);
    }
    if (rc || ret->count) return rc;
    return err_set(&c->err, ERR_NOT_FOUND, "no services from %s are deployed; create them with conclave up",
                   p->is_stack ? p->source : p->path);
}

int service_names_find(struct service_client *c, char **operands, int count, struct service_names *ret) {
    if (count > COMPOSE_FILE_SERVICES)
        return err_set(&c->err, ERR_INVALID, "too many names (max %d)", COMPOSE_FILE_SERVICES);
    for (ret->count = 0; ret->count < (size_t)count; ret->count++)
        ret->items[ret->count] = operands[ret->count];
    ret->source = NULL;
    if (count) return 0;
    if (!c->stack && !project_usual_file())
        return err_set(&c->err, ERR_INVALID, "no service specified and no compose.yaml in the current directory");
    struct project *p = project_here(c);
    int rc = project_read_names(p);
    if (rc == 0 && p->is_stack) rc = repository_check_project(p, p->source);
    if (rc == 0) rc = existing_take(c, p, ret);
    project_done(p);
    free(p);
    return rc;
}

/* ---- tasks ---- */

int task_name_expand(const struct options *o, struct task_name *name, struct err *err) {
    struct service_client c = {.o = *o, .stack = name->stack, .shows_only = name->shows_only};
    ServiceView *view = NULL;
    size_t len;
    arena_init(&c.arena, CLIENT_ANSWER_MAX);
    int rc = service_of_task(&c, name->text, &len, &view);
    if (rc == 0) rc = repository_check_service(&c, view);
    if (rc == 0 && view->services[0]->stack) {
        (void)snprintf(name->expanded, sizeof name->expanded, "%s%s", view->services[0]->name, name->text + len);
        name->text = name->expanded;
    } else if (rc && (name->stack || c.meant_a_stack || c.repository_checked)) {
        *err = c.err;
    } else {
        rc = ERR_NOT_FOUND;
    }
    arena_done(&c.arena);
    return rc;
}

int task_name_lookup(const struct options *o, struct task_name *name, const char *framework, struct arena *arena,
                     ProtobufCMessage **ret, struct err *err) {
    int (*const find)(const struct options *, const char *, const char *, const char *, struct arena *,
                      ProtobufCMessage **, struct err *) = name->shows_only ? lookup_among_all : lookup;
    int rc = name->stack ? ERR_NOT_FOUND : find(o, "task", name->text, framework, arena, ret, err);
    if (rc == ERR_NOT_FOUND && (rc = task_name_expand(o, name, err)) == 0)
        rc = find(o, "task", name->text, framework, arena, ret, err);
    return rc;
}
