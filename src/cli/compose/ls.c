/* SPDX-License-Identifier: Apache-2.0
 * conclave compose ls. */
#include <regex.h>
#include <stdlib.h>

#include "base/array.h"
#include "cli/compose/containers.h"
#include "cli/compose/listing.h"

static const struct listing_field fields[] = {
    {"Name", "NAME", false}, {"Status", "STATUS", false}, {"ConfigFiles", "CONFIG FILES", false}, {0}};

struct ls_options {
    const char *format;
    struct flag_list filters;
    bool all, quiet;
};

/* Returns 1 if the name passes the filters, 0 if not, or an error. */
static int filters_match(const struct flag_list *filters, const char *name, struct err *err) {
    bool matches = !filters->count;
    for (size_t i = 0; i < filters->count; i++) {
        const char *filter = filters->items[i];
        regex_t pattern;
        if (strncmp(filter, "name=", strlen("name=")) != 0 ||
            regcomp(&pattern, filter + strlen("name="), REG_EXTENDED | REG_NOSUB) != 0)
            return err_set(err, ERR_INVALID, "--filter: invalid filter '%.40s'; use name=REGEX", filter);
        matches |= regexec(&pattern, name, 0, NULL, 0) == 0;
        regfree(&pattern);
    }
    return matches;
}

static int by_stack(const void *left, const void *right) {
    const ServiceRow *a = *(ServiceRow *const *)left, *b = *(ServiceRow *const *)right;
    int order = strcmp(a->stack ? a->stack : "", b->stack ? b->stack : "");
    return order ? order : strcmp(a->role, b->role);
}

/* Returns a text such as "exited(1), running(2)". */
static const char *status_of(struct arena *arena, ServiceRow *const *services, size_t count, bool all) {
    enum { CREATED, DEAD, EXITED, RESTARTING, RUNNING, UNCONFIRMED };
    static const char *const names[] = {"created", "dead", "exited", "restarting", "running", "unconfirmed"};
    unsigned counts[ARRAY_SIZE(names)] = {0};
    struct buf text;
    for (size_t i = 0; i < count; i++) {
        const ServiceRow *s = services[i];
        unsigned wanted = s->job ? s->last_run != NULL : s->count, others = EXITED;
        if (!strcmp(s->status, "failing")) others = RESTARTING;
        if (!strcmp(s->status, "waiting") || !strcmp(s->status, "starting")) others = CREATED;
        counts[RUNNING] += s->running - s->unconfirmed;
        counts[UNCONFIRMED] += s->unconfirmed;
        counts[DEAD] += s->unreachable;
        if (wanted > s->running + s->unreachable) counts[others] += wanted - s->running - s->unreachable;
    }
    buf_init(&text, CLIENT_ANSWER_MAX);
    for (size_t i = all ? CREATED : RESTARTING; i < ARRAY_SIZE(names); i++)
        if (counts[i]) (void)buf_printf(&text, "%s%s(%u)", text.len ? ", " : "", names[i], counts[i]);
    return listing_take(arena, &text);
}

static int ls(struct service_client *c, const struct ls_options *o) {
    struct listing listing = {fields, "{{.Name}}\t{{.Status}}\t{{.ConfigFiles}}", .is_array = true};
    ServiceView *all = NULL;
    if (filters_match(&o->filters, "", &c->err) < 0 || services_all(c, &all)) return c->err.code;
    if (all->n_services) qsort(all->services, all->n_services, sizeof(ServiceRow *), by_stack);
    for (size_t begin = 0, end = 0; begin < all->n_services; begin = end) {
        const ServiceRow *first = all->services[begin];
        while (end < all->n_services && by_stack(all->services + begin, all->services + end) == 0)
            end++;
        if (!first->stack || !service_role_meant(c, first->role) || !filters_match(&o->filters, first->stack, &c->err))
            continue;
        const char *status = status_of(&c->arena, all->services + begin, end - begin, o->all);
        if (*status) listing_add(&listing, (const char *[]){first->stack, status, ""});
    }
    return listing_print(&listing, o->quiet ? "{{.Name}}" : o->format, stdout, &c->err);
}

CLI_COMMAND("compose", "ls", compose_ls_main, .help = "list projects");
int compose_ls_main(int argc, char **argv) {
    struct compose c = {.client.shows_only = true};
    struct ls_options o = {0};
    const struct flag table[] = {
        COMPOSE_SWITCH("all,a", o.all, "include stopped projects"),
        COMPOSE_LIST("filter", o.filters, "name=REGEX", "show only matching projects"),
        COMPOSE_TEXT("format", o.format, "FORMAT", "table, json, or a template (default: table)"),
        COMPOSE_SWITCH("quiet,q", o.quiet, "print only names"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, ls(&c.client, &o));
}
