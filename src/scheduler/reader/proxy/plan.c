/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/plan.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "conclave/site_work.pb-c.h"
#include "scheduler/reader/proxy/traefik.h"
#include "scheduler/reader/proxy/twins.h"
#include "scheduler/state/sites/certificates.h"
#include "wire/overlay/proxy_file.h"
#include "wire/protobuf.h"

#define TEAM_ROUTES_MAX 5000
#define ROUTES_MAX      20000

typedef Conclave__SiteWork__Plan__Route Route;

struct planner {
    const struct state *state;
    struct aliases aliases;
    struct buf *out;
    struct buf domains; /* the routes of tls.domains */
    size_t route_count;
    struct map team_routes; /* their number, by the hash of the team */
    const char *role_over_limit;
};

static bool is_any(const void *ctx, const void *key, uint64_t value) {
    (void)ctx, (void)key, (void)value;
    return true;
}

/* The leader goes through all sites on its own thread, so their number is limited. */
static bool route_admit(struct planner *p, const char *role) {
    const uint64_t team = role_team(role), count = map_get(&p->team_routes, team, is_any, NULL, NULL);
    if (count == TEAM_ROUTES_MAX || p->route_count == ROUTES_MAX) {
        p->role_over_limit = role;
        return false;
    }
    if (count)
        map_change(&p->team_routes, team, count, count + 1);
    else
        map_put(&p->team_routes, team, 1);
    p->route_count++;
    return true;
}

/* Concatenated messages merge, so each route is appended as a plan of its own. */
static void route_append(struct buf *out, Route *route) {
    Conclave__SiteWork__Plan plan = CONCLAVE__SITE_WORK__PLAN__INIT;
    plan.routes = &route;
    plan.n_routes = 1;
    (void)protobuf_print(&plan.base, out);
}

static void router_append(struct planner *p, const struct proxy_object *router, const Route *route, bool has_site) {
    Conclave__SiteWork__Plan plan = CONCLAVE__SITE_WORK__PLAN__INIT;
    Conclave__SiteWork__Plan__Router out = CONCLAVE__SITE_WORK__PLAN__ROUTER__INIT, *list = &out;
    char name[64];
    if (!route->router || (!has_site && !route_admit(p, route->role))) return;
    (void)snprintf(name, sizeof name, "%.*s", (int)router->label.name_len, router->label.name);
    out.id = route->router;
    out.name = name;
    out.service = route->service;
    out.role = route->role;
    out.tcp = *router->label.protocol == 't';
    out.has_rejected = out.rejected = *router->label.protocol == 'u';
    out.serving = route->serving;
    out.has_site = has_site;
    plan.routers = &list;
    plan.n_routers = 1;
    (void)protobuf_print(&plan.base, p->out);
}

/* Returns the path of the first URL with that host name, or NULL. */
static const char *path_find(const struct proxy_urls *urls, const char *name) {
    for (size_t i = 0; i < urls->count; i++) {
        const char *host = strstr(urls->items[i], "://") + strlen("://");
        if (!strncasecmp(host, name, strlen(name)) && host[strlen(name)] == '/') return host + strlen(name);
    }
    return NULL;
}

static void defect_write(const struct proxy_profile *profile, const struct proxy_object *router,
                         const struct router_reading *reading, Route *route, char *text, size_t size) {
    const char *label = proxy_object_value(router, "entryPoints");
    const bool polls = profile->delivery == PROXY_POLLS;
    route->has_needs_update = route->needs_update = polls && (reading->is_aliased || reading->resolver);
    if (!profile->entry_point_count || !label) return;
    if (!*reading->entry_points || (polls && reading->is_aliased && reading->on_https && !reading->yields)) {
        (void)snprintf(text, size, "router %.*s of %s has the entry points '%.60s', on which the proxy serves no sites",
                       (int)router->label.name_len, router->label.name, route->service, label);
        route->defect = text;
    }
}

/* A rule such as HostRegexp names no site, so its certificates are listed in tls.domains. Only an administrator can
 * list a name that the service's rules lack. */
static void domains_add(struct planner *p, const struct proxy_object *router, Route route) {
    char name[CERTIFICATE_NAME_MAX + 1], url[sizeof name + 16];
    route.name = name;
    route.url = url;
    route.matches_check = false;
    route.has_of_domains = route.of_domains = true;
    for (const struct proxy_setting *s = router->settings; s && route.needs_certificate; s = s->next) {
        for (struct proxy_span item = {0};
             s->field->type == TYPE_DOMAIN && proxy_item_next(s->field, s->label.value, &item);) {
            if (item.len >= sizeof name || memchr(item.at, '*', item.len)) continue;
            for (size_t i = 0; i < item.len; i++)
                name[i] = (char)tolower((unsigned char)item.at[i]);
            name[item.len] = '\0';
            (void)snprintf(url, sizeof url, *router->label.protocol == 'h' ? "https://%s/" : "tcp://%s", name);
            if (route_admit(p, route.role)) route_append(&p->domains, &route);
        }
    }
}

static bool has_udp_entry_point(const struct proxy_profile *profile, const struct proxy_object *router) {
    static const struct proxy_field list = {.type = TYPE_TEXT, .is_list = true};
    const char *names = proxy_object_value(router, "entryPoints");
    for (size_t i = 0; !names && i < profile->entry_point_count; i++)
        if (profile->entry_points[i].is_udp) return true;
    for (struct proxy_span name = {0}; names && proxy_item_next(&list, names, &name);) {
        const struct entry_point *e = profile_entry_point(profile, name);
        if (e && e->is_udp) return true;
    }
    return false;
}

/* No request can check a UDP router, so the plan lists only those that the proxy has no entry point for. */
static void udp_router_add(struct planner *p, const struct service *service, const struct proxy_object *router) {
    Route route = CONCLAVE__SITE_WORK__PLAN__ROUTE__INIT;
    if (!p->aliases.profile.entry_point_count || has_udp_entry_point(&p->aliases.profile, router)) return;
    route.service = service->name;
    route.role = (char *)service_role(p->state, service);
    route.serving = !service->stopped && service->counts.ready > 0;
    route.router = (hash64_of(service->name, strlen(service->name)) ^ hash64_of(router->key, strlen(router->key))) | 1;
    router_append(p, router, &route, false);
}

static void on_router(void *ctx, const struct service *service, const struct proxy_object *router,
                      const struct router_reading *reading) {
    struct planner *p = ctx;
    const char *rule = proxy_object_value(router, "rule");
    const bool is_http = !strcmp(router->label.protocol, "http");
    char url[PROXY_URL_BYTES + 16], defect[400];
    struct rule_host_walk walk = {.token.at = rule};
    struct proxy_urls urls;
    Route route = CONCLAVE__SITE_WORK__PLAN__ROUTE__INIT;
    if (!reading) udp_router_add(p, service, router);
    if (!reading || reading->is_redundant) return;
    urls.count = 0;
    proxy_urls_add(&urls, router);
    route.name = walk.name;
    route.url = url;
    route.service = service->name;
    route.service_number = service->number;
    route.role = (char *)service_role(p->state, service);
    route.serving = !service->stopped && service->counts.ready > 0;
    route.deployed_wall_ms = state_version(p->state, service->version)->created_wall_ms;
    defect_write(&p->aliases.profile, router, reading, &route, defect, sizeof defect);
    route.needs_certificate = reading->has_tls && !route.defect;
    route.checked = !route.defect && (reading->has_tls ? reading->on_https : is_http && reading->on_http);
    const bool is_plain = is_http && rule_is_plain(rule);
    bool has_site = false;
    route.has_router = true;
    route.router = route.defect ? 0 : twin_id(&p->aliases.profile, service->name, router, reading);
    for (size_t len; (len = rule_host_next(&walk));) {
        walk.name[len] = '\0';
        for (char *at = walk.name; *at; at++)
            *at = (char)tolower((unsigned char)*at);
        const char *path = path_find(&urls, walk.name);
        if (is_http && !path && strchr(rule, '!')) continue; /* The rule may exclude the name. */
        (void)snprintf(url, sizeof url, "%s://%s%s",
                       !is_http           ? "tcp"
                       : reading->has_tls ? "https"
                                          : "http",
                       walk.name,
                       path      ? path
                       : is_http ? "/"
                                 : "");
        route.has_matches_check = route.matches_check = is_plain && path;
        if (!route_admit(p, route.role)) continue;
        route_append(p->out, &route);
        has_site |= certificate_name_valid(route.name);
    }
    domains_add(p, router, route);
    router_append(p, router, &route, has_site);
}

/* A trial is not `serving`, so its rejection raises no alert. */
static void trials_append(struct planner *p, const struct reference_trials *trials) {
    for (const struct reference_trial *t = trials->items; t < trials->items + trials->count; t++) {
        Conclave__SiteWork__Plan plan = CONCLAVE__SITE_WORK__PLAN__INIT;
        Conclave__SiteWork__Plan__Router out = CONCLAVE__SITE_WORK__PLAN__ROUTER__INIT, *list = &out;
        out.id = trial_id(t);
        out.name = out.service = out.role = (char *)"";
        plan.routers = &list;
        plan.n_routers = 1;
        (void)protobuf_print(&plan.base, p->out);
    }
}

void proxy_plan_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *proxy = state_cluster_proxy(view->state);
    struct planner p = {.state = view->state, .out = w->out};
    Conclave__SiteWork__Plan plan = CONCLAVE__SITE_WORK__PLAN__INIT;
    struct buf file;
    if (!proxy) return;
    proxy_profile_read(state_version(view->state, proxy->version)->parsed, &p.aliases.profile);
    buf_init(&file, PROXY_FILE_BYTES_MAX);
    buf_init(&p.domains, PROXY_FILE_BYTES_MAX);
    traefik_file_write(q, view, &(struct traefik_file){&p.aliases, on_router, &p, &plan.marker}, &file);
    plan.has_marker = true;
    trials_append(&p, &q->trials);
    plan.role_over_limit = (char *)p.role_over_limit;
    plan.has_file = true;
    plan.file = (ProtobufCBinaryData){file.len, file.data};
    if (p.domains.len) (void)buf_append(w->out, p.domains.data, p.domains.len);
    if (file.failed || p.domains.failed || protobuf_print(&plan.base, w->out)) view_fail(w);
    buf_done(&p.domains);
    buf_done(&file);
    aliases_done(&p.aliases);
    map_done(&p.team_routes);
}
