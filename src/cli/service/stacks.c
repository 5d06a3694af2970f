/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/stacks.h"

#include <stdio.h>

#include "cli/service/project.h"
#include "cli/service/site_problems.h"
#include "cli/service/stack_roles.h"
#include "cli/service/volume_find.h"
#include "cli/term/list.h"

typedef Conclave__Catalog__Stack StackRow;

static const char *texts_cell(char *const *texts, size_t count, char ret[CELL_BYTES]) {
    size_t len = 0;
    for (size_t i = 0; i < count && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s", i ? "," : "", texts[i]);
    return count ? ret : NULL;
}

static const char *status_text(const char *status, unsigned unconfirmed, char ret[CELL_BYTES]) {
    return unconfirmed ? cell_printf(ret, "%.20s (%u unconfirmed)", status, unconfirmed) : status;
}

/* ---- all stacks ---- */

static const char *stack_up_cell(const void *row, char ret[CELL_BYTES]) {
    const StackRow *stack = row;
    return cell_printf(ret, "%u/%u", stack->ready, stack->count);
}

static const char *stack_status_cell(const void *row, char ret[CELL_BYTES]) {
    const StackRow *stack = row;
    return status_text(stack->status, stack->unconfirmed, ret);
}

static const char *stack_ports_cell(const void *row, char ret[CELL_BYTES]) {
    const StackRow *stack = row;
    return texts_cell(stack->public_ports, stack->n_public_ports, ret);
}

static const char *stack_volumes_cell(const void *row, char ret[CELL_BYTES]) {
    const StackRow *stack = row;
    return texts_cell(stack->volumes, stack->n_volumes, ret);
}

/* Older masters name no role. */
static void stacks_print(const struct service_client *c, Conclave__Catalog__Stacks *all) {
    bool has_roles = false;
    size_t kept = 0;
    for (size_t i = 0; i < all->n_stacks; i++) {
        const char *role = all->stacks[i]->role;
        if (!role || service_role_meant(c, role)) all->stacks[kept++] = all->stacks[i];
        has_roles |= role && strcmp(role, "*") != 0;
    }
    all->n_stacks = kept;
    const struct column columns[] = {
        {"STACK", .field = "name"},
        {"SERVICES", .field = "services"},
        {"UP", .cell = stack_up_cell},
        {"STATUS", .cell = stack_status_cell},
        {"PUBLIC", .cell = stack_ports_cell},
        {"VOLUMES", .cell = stack_volumes_cell},
        has_roles ? (struct column){"ROLE", .field = "role"} : (struct column){0},
        {0},
    };
    list_print(c->o.output, columns, all->stacks, all->n_stacks, NULL);
}

CLI_COMMAND("stack", "ls", stack_ls_main, .help = "list stacks with their published ports and volumes",
            .like = "stacks");
int stack_ls_main(int argc, char **argv) {
    struct service_client c = {.shows_only = true};
    const struct flag table[] = {OPTION_FLAGS(c.o), STACK_ROLE_FLAG(c), {0}};
    Conclave__Catalog__Stacks *all = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = service_get(&c, API(list_stacks, &all, .limit = 10000));
    if (rc) return service_client_end(&c, rc);
    stacks_print(&c, all);
    for (size_t i = 0; i < all->n_stacks && c.o.output == OUTPUT_TABLE && all->stacks[i]->trouble; i++) {
        if (i == 0) (void)putchar('\n');
        service_say(&c, "%s", all->stacks[i]->reason);
    }
    if (!all->n_stacks && c.o.output == OUTPUT_TABLE)
        fprintf(stderr, "conclave: no stacks found; create a stack with conclave up -p NAME\n");
    return service_client_end(&c, 0);
}

/* ---- one stack ---- */

static const char *up_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    return s->job ? "job" : cell_printf(ret, "%u/%u%s", s->ready, s->count, s->global ? " global" : "");
}

static const char *volumes_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    return texts_cell(s->volumes, s->n_volumes, ret);
}

static const char *ports_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    return texts_cell(s->public_ports, s->n_public_ports, ret);
}

static const char *order_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    size_t len = 0;
    for (size_t i = 0; i < s->n_depends_on && len < CELL_BYTES; i++) {
        const Conclave__Catalog__Awaited *other = s->depends_on[i];
        const char *when = !strcmp(other->condition, "service_started")   ? "started"
                           : !strcmp(other->condition, "service_healthy") ? "healthy"
                                                                          : "done";
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s:%s", i ? "," : "", other->service, when);
    }
    return len ? ret : NULL;
}

/* Gives the services that one awaits the names that they have in the file. */
static void awaited_rename(const ServiceView *view, const ServiceRow *s) {
    for (size_t i = 0; i < s->n_depends_on; i++) {
        size_t k = 0;
        while (k < view->n_services && strcmp(view->services[k]->name, s->depends_on[i]->service) != 0)
            k++;
        if (k < view->n_services) s->depends_on[i]->service = view->services[k]->stack_service;
    }
}

const char *service_status_cell(const void *row, char ret[CELL_BYTES]) {
    const ServiceRow *s = row;
    return status_text(s->status, s->unconfirmed, ret);
}

static const struct column service_columns[] = {
    {"SERVICE", .field = "stack_service"}, {"UP", .cell = up_cell},        {"STATUS", .cell = service_status_cell},
    {"VERSION", .field = "version"},       {"PUBLIC", .cell = ports_cell}, {"AFTER", .cell = order_cell},
    {"VOLUMES", .cell = volumes_cell},     {"NAME", .field = "name"},      {0},
};

static const char *size_cell(const void *row, char ret[CELL_BYTES]) {
    return *((const VolumeRow *)row)->name == '/' ? NULL : size_text(((const VolumeRow *)row)->bytes, ret);
}

static const struct column volume_columns[] = {
    {"VOLUME", .field = "name"},
    {"MACHINE", .field = "machine"},
    {"STATE", .field = "state"},
    {"SIZE", .cell = size_cell},
    {0},
};

static void urls_print(const struct service_client *c, const ServiceView *view) {
    for (size_t i = 0, said = 0; i < view->n_services; i++)
        for (size_t k = 0; k < view->services[i]->n_urls; k++) {
            if (said++ == 0) (void)putchar('\n');
            service_say(c, "%s is at %s", view->services[i]->stack_service, view->services[i]->urls[k]);
        }
}

int stack_print(struct service_client *c, const char *name) {
    ServiceView *view = NULL;
    VolumeList *list = NULL;
    size_t kept = 0;
    int rc = c->roles.count ? 0 : stack_roles_of_name(c, name);
    if (rc == 0) rc = services_of_source(c, name, &view);
    for (size_t i = 0; rc == 0 && i < view->n_services; i++)
        if (view->services[i]->stack) view->services[kept++] = view->services[i];
    if (rc) return rc;
    if (kept == 0)
        return err_set(&c->err, ERR_NOT_FOUND, "stack %.63s not found%s%.60s; see conclave stack ls", name,
                       c->role ? " in role " : "", c->role ? c->role : "");
    view->n_services = kept;
    site_problems_ask(c, view->services, kept);
    for (size_t i = 0; i < kept && c->o.output == OUTPUT_TABLE; i++)
        awaited_rename(view, view->services[i]);
    list_print(c->o.output, service_columns, view->services, kept, &view->base);
    if (c->o.output != OUTPUT_TABLE) return 0;
    if (volumes_get(c, &(struct volume_query){.source = name}, &c->arena, &list) == 0 && list->n_volumes) {
        (void)putchar('\n');
        list_print(OUTPUT_TABLE, volume_columns, list->volumes, list->n_volumes, NULL);
    }
    urls_print(c, view);
    if (view->services[0]->stack_phase) {
        (void)putchar('\n');
        service_say(c, "a deployment is in progress; phase: %s", view->services[0]->stack_phase);
    }
    for (size_t i = 0, said = 0; i < kept; i++) {
        const ServiceRow *s = view->services[i];
        if (!*s->reason && !s->n_site_problems) continue;
        if (said++ == 0) (void)putchar('\n');
        if (*s->reason) service_say(c, "%s: %s", s->stack_service, s->reason);
        site_problems_print(c, s, s->stack_service);
    }
    return 0;
}

CLI_COMMAND("stack", "show", stack_show_main, "[STACK]", .help = "show a stack's services, startup order and volumes",
            .about = "STACK defaults to the stack defined in compose.yaml. Create a stack with conclave up, and remove "
                     "it with\nconclave down -p STACK.",
            .like = "stack-ps stack-services port");
int stack_show_main(int argc, char **argv) {
    static struct service_client c = {.shows_only = true};
    static struct project p = {.client = &c};
    const struct flag table[] = {OPTION_FLAGS(c.o), STACK_ROLE_FLAG(c), {0}};
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (rest == argc) project_read_stack_name(&p);
    const char *name = rest < argc ? argv[rest] : p.stack.name;
    int rc = name ? stack_name_check(name, &c.err)
                  : err_set(&c.err, ERR_INVALID, "no stack specified and no compose.yaml in the current directory");
    if (name && rc == 0 && rest == argc) rc = project_read_roles(&p, name);
    if (name && rc == 0) rc = stack_print(&c, name);
    project_done(&p);
    return service_client_end(&c, rc);
}
