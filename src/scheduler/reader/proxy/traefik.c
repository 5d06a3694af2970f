/* SPDX-License-Identifier: Apache-2.0
 * Each label that routing.h lets pass becomes a setting with a path. The paths are sorted, and written as one tree.
 *
 * What the service shop-web calls "web" is "shop-web:web" here, so that two stacks of one file do not collide. */
#include "scheduler/reader/proxy/traefik.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/clock.h"
#include "scheduler/reader/proxy/handover.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/proxy/twins.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/sticky.h"
#include "services/proxy/backends.h"
#include "wire/overlay/netview.h"
#include "wire/overlay/proxy_file.h"

#define ARENA_BYTES (256u << 20)
#define TEXT_BYTES  1024
#define VALUE_BYTES (4u << 20)
#define STEP        "\001" /* between the parts of a path; it sorts before all that a part may have */
#define SERVER      "loadbalancer.server."
#define SERVERS     "loadbalancer.servers"
#define YIELD_BY    (1ll << 31) /* makes a priority negative */

/* Every name from a label contains a colon, so these cannot collide with one. */
#define RETRY     "conclave-retry"
#define TRANSPORT "conclave-copies"
#define READY     "conclave-ready"
#define UNROUTED  "conclave-unrouted"
#define LOADED    "conclave-loaded"
#define ROUND     "conclave-certificate-round"
#define TWIN      "conclave-twin"

#define TWIN_NAME_BYTES  (sizeof TWIN + 20)
#define TWIN_PRIORITY    "4611686018427387906"
#define NO_TWIN_PRIORITY "4611686018427387905"

struct setting {
    const char *path;
    const char *value;
    const struct proxy_field *list; /* NULL: the value is one text */
    size_t order;                   /* Of two with one path, the first holds. */
    size_t mark_at;                 /* where PROXY_FILE_MARK goes in the value; 0: nowhere */
};

struct settings {
    const struct question *question;
    const struct state *state;
    struct routing routing;
    struct handover handover;
    struct arena arena;
    struct setting *items;
    size_t count;
    struct buf text;      /* of the value or the path that is being made */
    struct buf others;    /* the host names of all roles but one, as a regular expression */
    uint32_t others_than; /* that role's framework */
    bool others_overflow;
    const struct service *service; /* whose labels are being read */
    const struct site *site;
    const struct proxy_object *object;
    uint32_t copies[NETVIEW_COPIES_MAX]; /* the addresses of the site's copies, if it has sticky sessions */
    size_t copy_count;
    bool lists_copies;               /* for the object, instead of the virtual address */
    const struct traefik_file *file; /* NULL for the HTTP provider */
    bool manages;                  /* the proxy reads that file, so it gets aliases, retries and addresses of copies */
    const struct aliases *aliases; /* NULL unless the configuration is for the cluster's own proxy */
    uint64_t twin_sum;             /* of the IDs of all twins; 0: there is none */
};

/* ---- from labels to settings ---- */

static const char *text_take(struct settings *s) {
    const char *text = s->text.len ? arena_strndup(&s->arena, (const char *)s->text.data, s->text.len) : "";
    buf_clear(&s->text);
    return text;
}

static void path_add(struct settings *s, const char *path, const char *value, const struct proxy_field *list) {
    if (!path || !value) return;
    s->items = array_grow(s->items, s->count, sizeof *s->items);
    s->items[s->count] = (struct setting){path, value, list, s->count, 0};
    s->count++;
}

/* "tls.domains[0].main" has the parts tls, domains, [0] and main. */
static void setting_add(struct settings *s, const char *setting, const char *value, const struct proxy_field *list) {
    (void)buf_printf(&s->text, "%s" STEP "%s" STEP, s->object->label.protocol, proxy_kind_name(s->object->label.kind));
    routing_name_print(&s->routing, s->site, s->object, &s->text);
    (void)buf_append_byte(&s->text, *STEP);
    for (const char *at = setting; *at; at++) {
        if (*at == '[' || *at == '.') (void)buf_append_byte(&s->text, *STEP);
        if (*at != '.') (void)buf_append_byte(&s->text, (uint8_t)*at);
    }
    path_add(s, text_take(s), value, list);
}

static size_t server_count(const struct settings *s) {
    return s->lists_copies ? s->copy_count : 1;
}

/* Labels may add servers[1] and so on, so further copies get indexes that no label can have. */
static void server_setting_add(struct settings *s, size_t server, const char *setting, const char *value) {
    char path[TEXT_BYTES];
    (void)snprintf(path, sizeof path, SERVERS "[%s%zu].%s", server ? "copy" : "", server, setting);
    setting_add(s, path, value, NULL);
}

/* A router that only leads to other routers has no service, and leaves the retries to those. */
static bool router_retries(const struct proxy_object *object) {
    return object->label.kind == PROXY_ROUTER && !strcmp(object->label.protocol, "http") &&
           (object->service || proxy_object_value(object, "service"));
}

static void label_add(struct settings *s, const struct proxy_setting *setting) {
    const char *path = setting->label.setting, *value = setting->label.value;
    if (proxy_is_reference(setting->field) || proxy_is_address(setting->field)) {
        routing_value_print(&s->routing, s->site, setting, &s->text);
        value = text_take(s);
    }
    if (!strcasecmp(path, "entryPoints") && site_entry_points(s->site, s->object))
        value = site_entry_points(s->site, s->object);
    if (s->manages && !strcasecmp(path, "middlewares") && router_retries(s->object) && value) {
        (void)buf_printf(&s->text, "%s%s" RETRY, value, *value ? "," : "");
        value = text_take(s);
    }
    if (s->manages && !strcasecmp(path, "tls.certResolver") && !s->file->aliases->profile.resolver_count) return;
    if (proxy_setting_begins(setting, SERVER)) {
        if (!strcasecmp(path, SERVER "port") || !strcasecmp(path, SERVER "scheme")) return;
        for (size_t i = 0; i < server_count(s); i++)
            server_setting_add(s, i, path + strlen(SERVER), value);
        return;
    }
    setting_add(s, path, value, setting->field->is_list ? setting->field : NULL);
}

/* A check that followed redirects could be sent to the address of another role. */
static void server_add(struct settings *s) {
    const Conclave__Services__Spec *spec = s->site->user.spec;
    const char *scheme = proxy_object_value(s->object, SERVER "scheme");
    bool http = !strcmp(s->object->label.protocol, "http"), checks = false;
    for (const struct proxy_setting *setting = s->object->settings; setting; setting = setting->next)
        checks |= proxy_setting_begins(setting, "loadbalancer.healthcheck.");
    if (http && checks && !s->site->set.other_roles && routing_is_shared(&s->routing))
        setting_add(s, "loadbalancer.healthcheck.followredirects", "false", NULL);
    if (proxy_object_value(s->object, SERVER "url")) return;
    for (size_t i = 0; i < server_count(s); i++) {
        uint32_t address = s->lists_copies ? s->copies[i] : service_address(s->state, spec->stack, s->site->user.name);
        if (http) (void)buf_printf(&s->text, "%s://", scheme && *scheme ? scheme : "http");
        (void)buf_printf(&s->text, IPV4_FORMAT ":%u", IPV4_PARTS(address), proxy_backend_port(spec, s->object));
        server_setting_add(s, i, http ? "url" : "address", text_take(s));
    }
    if (!s->manages || !http || s->arena.error || spec_keeps_virtual_address(spec)) return;
    struct setting *url = &s->items[s->count - 1];
    url->mark_at = (size_t)(strrchr(url->value, '/') + 1 - url->value);
    /* The default transport has the TLS settings that the proxy's administrator may have made. */
    if (strncasecmp(url->value, "https", strlen("https")) != 0 &&
        !proxy_object_value(s->object, "loadbalancer.serversTransport"))
        setting_add(s, "loadbalancer.serversTransport", TRANSPORT, NULL);
}

/* ---- sticky sessions ---- */

/* The proxy cannot tell whether an unreachable copy still serves, so such a copy is omitted. Without any copy the proxy
 * gets the virtual address. The proxy's machine has routes only to the copies of versions with labels. */
static void copies_find(struct settings *s, const struct service *service) {
    s->copy_count = 0;
    if (s->manages || !version_is_sticky(s->state, state_version(s->state, service->version))) return;
    for (const struct slot *slot = NULL;
         s->copy_count < NETVIEW_COPIES_MAX && (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_endpoint(s->state, slot);
        uint32_t address = copy ? copy_address(s->state, copy->number) : 0;
        if (address && spec_is_proxied(copy_version(s->state, copy)->parsed)) s->copies[s->copy_count++] = address;
    }
}

static bool object_is_sticky(const struct proxy_object *object) {
    if (proxy_object_value(object, SERVER "url")) return false;
    for (const struct proxy_setting *setting = object->settings; setting; setting = setting->next)
        if (proxy_label_is_sticky(&setting->label)) return true;
    return false;
}

/* ---- rules that match more than their host names ---- */

static void others_add(struct settings *s, const struct site *other) {
    struct proxy_name_walk walk = {0};
    for (size_t len; (len = proxy_name_next(other->user.spec, &walk));) {
        if (routing_has_lost(&s->routing, other, walk.rule.name, len)) continue;
        if (s->others.len) (void)buf_append_byte(&s->others, '|');
        for (size_t i = 0; i < len; i++) {
            if (walk.rule.name[i] == '.') (void)buf_append_byte(&s->others, '\\');
            s->others_overflow |= buf_append_byte(&s->others, (uint8_t)walk.rule.name[i]) != 0;
        }
    }
}

/* Only the services that the asker may view count, because only those are in its configuration. */
static void others_find(struct settings *s) {
    if (s->others_than == s->site->user.framework) return;
    s->others_than = s->site->user.framework;
    s->others_overflow = false;
    buf_clear(&s->others);
    for (const struct service *other = NULL; (other = question_service_after(s->question, s->state, other));)
        if (!other->removed && other->framework != s->others_than && !s->others_overflow)
            others_add(s, routing_site(&s->routing, other));
}

static bool must_yield(const struct site *site, const struct proxy_object *router) {
    return router->label.kind == PROXY_ROUTER && router->rule.wide && !site->set.other_roles &&
           (*router->label.protocol == 'h' || router->has_tls) && site_serves(site, router);
}

/* The rule leaves out the host names of other roles. It keeps its priority, which by default is its length. */
static void rule_narrow(struct settings *s) {
    const char *rule = proxy_object_value(s->object, "rule"), *priority = proxy_object_value(s->object, "priority");
    bool v2 = s->object->v2;
    if (!s->others.len) return;
    (void)buf_printf(&s->text, "!%s(`%s(?i:%.*s)\\.?%s`) && (%.*s)",
                     *s->object->label.protocol == 'h' ? "HostRegexp" : "HostSNIRegexp", v2 ? "{host:" : "^",
                     (int)s->others.len, (const char *)s->others.data, v2 ? "}" : "$", (int)s->object->rule.len, rule);
    setting_add(s, "rule", text_take(s), NULL);
    if (priority && strtoll(priority, NULL, 10)) return;
    (void)buf_printf(&s->text, "%zu", strlen(rule));
    setting_add(s, "priority", text_take(s), NULL);
}

/* ---- routers of the cluster's own proxy ---- */

static const struct proxy_field list_of_names = {.type = TYPE_TEXT, .is_list = true};

static long long priority_of(const struct proxy_object *router) {
    const char *label = proxy_object_value(router, "priority");
    long long priority = label ? strtoll(label, NULL, 10) : 0;
    return priority ? priority : (long long)strlen(proxy_object_value(router, "rule"));
}

/* These settings precede the labels, and therefore override them. */
static void router_adapt(struct settings *s, const struct router_reading *reading) {
    const struct proxy_object *router = s->object;
    if (reading->is_aliased) {
        (void)buf_append_str(&s->text, reading->entry_points);
        setting_add(s, "entryPoints", text_take(s), &list_of_names);
    }
    if (reading->yields) {
        long long priority = priority_of(router);
        (void)buf_printf(&s->text, "%lld",
                         (priority < 0           ? 0
                          : priority >= YIELD_BY ? YIELD_BY - 1
                                                 : priority) -
                             YIELD_BY);
        setting_add(s, "priority", text_take(s), NULL);
    }
    if (router->has_tls) setting_add(s, "tls", "true", NULL);
    if (reading->resolver) setting_add(s, "tls.certResolver", reading->resolver, NULL);
    if (router_retries(router) && !proxy_object_value(router, "middlewares"))
        setting_add(s, "middlewares", RETRY, &list_of_names);
}

/* Traefik retries only requests that it has not begun to send, so none arrives twice. An idle connection to a machine
 * that has lost its power would swallow the next request, so those connections are closed early. Concurrent requests
 * share the round robin, so each attempt can reach the same dead copy: with two copies, N attempts lose 1 in 2^N. */
static void own_objects_add(struct settings *s) {
    static const char *const settings[][2] = {
        {"http" STEP "middlewares" STEP RETRY STEP "retry" STEP "attempts", "20"},
        {"http" STEP "serversTransports" STEP TRANSPORT STEP "forwardingTimeouts" STEP "dialTimeout", "500ms"},
        {"http" STEP "serversTransports" STEP TRANSPORT STEP "forwardingTimeouts" STEP "idleConnTimeout", "200ms"},
        {"http" STEP "serversTransports" STEP TRANSPORT STEP "maxIdleConnsPerHost", "200"},
        {"http" STEP "routers" STEP READY STEP "entryPoints" STEP "[0]", "conclave"},
        {"http" STEP "routers" STEP READY STEP "rule", "Path(`/ping`) || Path(`" PROXY_VERSION_PATH_BLANK "`)"},
        {"http" STEP "routers" STEP READY STEP "service", "ping@internal"}};
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        path_add(s, settings[i][0], settings[i][1], NULL);
}

/* ---- checks of the cluster's own proxy ---- */

static void own_setting_add(struct settings *s, const char *protocol, const char *kind, const char *name,
                            const char *setting, const char *value, const struct proxy_field *list) {
    (void)buf_printf(&s->text, "%s" STEP "%s" STEP "%s" STEP "%s", protocol, kind, name, setting);
    path_add(s, text_take(s), value, list);
}

/* Every version of Traefik has this middleware, and its response cannot be mistaken for that of an application. */
static void responder_add(struct settings *s, const char *name, const char *location) {
    own_setting_add(s, "http", "middlewares", name, "redirectRegex" STEP "regex", "(?s)^.+$", NULL);
    own_setting_add(s, "http", "middlewares", name, "redirectRegex" STEP "replacement", location, NULL);
}

static void fallback_add(struct settings *s, const char *name, const char *entry_point, const char *rule,
                         const char *priority) {
    if (!profile_entry_point(&s->aliases->profile, (struct proxy_span){entry_point, strlen(entry_point)})) return;
    own_setting_add(s, "http", "routers", name, "entryPoints", entry_point, &list_of_names);
    own_setting_add(s, "http", "routers", name, "rule", rule, NULL);
    own_setting_add(s, "http", "routers", name, "priority", priority, NULL);
    own_setting_add(s, "http", "routers", name, "middlewares", UNROUTED, &list_of_names);
    own_setting_add(s, "http", "routers", name, "service", "noop@internal", NULL);
    if (!strcmp(entry_point, ENTRY_POINT_HTTPS)) own_setting_add(s, "http", "routers", name, "tls", "true", NULL);
}

/* The fallbacks get the leader's requests that no twin, or no router of a site, has matched. */
static void check_objects_add(struct settings *s) {
    static const char site_check[] = "Header(`User-Agent`,`" SITE_CHECK_USER_AGENT "`)", lowest[] = "-2147483648";
    responder_add(s, UNROUTED, SITE_UNROUTED_LOCATION);
    responder_add(s, LOADED, TWIN_LOADED_LOCATION);
    fallback_add(s, TWIN "-missing", ENTRY_POINT_HTTPS,
                 "Method(`" TWIN_METHOD "`) && !PathPrefix(`" TWIN_BARE_PATH "`)", NO_TWIN_PRIORITY);
    if (!s->manages) return;
    fallback_add(s, UNROUTED "-" ENTRY_POINT_HTTP, ENTRY_POINT_HTTP, site_check, lowest);
    fallback_add(s, UNROUTED "-" ENTRY_POINT_HTTPS, ENTRY_POINT_HTTPS, site_check, lowest);
}

static void reference_print(struct settings *s, const char *name) {
    for (const struct proxy_setting *setting = s->object->settings; setting; setting = setting->next) {
        if (strcasecmp(setting->label.setting, name) != 0) continue;
        routing_value_print(&s->routing, s->site, setting, &s->text);
        return;
    }
}

/* Its own TLS setting keeps a twin from inheriting the certificate resolver of the entry point. */
static void twin_begin(struct settings *s, const char *protocol, uint64_t id, char name[TWIN_NAME_BYTES]) {
    (void)snprintf(name, TWIN_NAME_BYTES, TWIN "-" TWIN_ID_FORMAT, id);
    own_setting_add(s, protocol, "routers", name, "entryPoints", ENTRY_POINT_HTTPS, &list_of_names);
    own_setting_add(s, protocol, "routers", name, "priority", TWIN_PRIORITY, NULL);
    own_setting_add(s, protocol, "routers", name, "tls", "true", NULL);
}

static void twin_add(struct settings *s, uint64_t id) {
    const struct proxy_object *router = s->object;
    const char *protocol = router->label.protocol, *middlewares = proxy_object_value(router, "middlewares");
    char name[TWIN_NAME_BYTES];
    twin_begin(s, protocol, id, name);
    if (*protocol == 'h')
        own_setting_add(s, protocol, "routers", name, "tls" STEP "options", proxy_object_value(router, "tls.options"),
                        NULL);
    own_setting_add(s, protocol, "routers", name, "ruleSyntax", proxy_object_value(router, "ruleSyntax"), NULL);
    twin_rule_print(router, id, &s->text);
    own_setting_add(s, protocol, "routers", name, "rule", text_take(s), NULL);
    (void)buf_append_str(&s->text, middlewares && *middlewares ? LOADED "," : LOADED);
    reference_print(s, "middlewares");
    own_setting_add(s, protocol, "routers", name, "middlewares", text_take(s), &list_of_names);
    if (router->service)
        routing_name_print(&s->routing, s->site, router->service, &s->text);
    else
        reference_print(s, "service");
    if (!s->text.len) (void)buf_append_str(&s->text, "noop@internal");
    own_setting_add(s, protocol, "routers", name, "service", text_take(s), NULL);
    if (*protocol == 't') /* No connection comes from the broadcast address. */
        own_setting_add(s, protocol, "middlewares", LOADED, "ipAllowList" STEP "sourceRange", "255.255.255.255/32",
                        &list_of_names);
}

/* Adds a twin that depends on one reference, or without a trial on nothing. */
static void lone_twin_add(struct settings *s, uint64_t id, const struct reference_trial *trial) {
    const char *middlewares = LOADED, *service = "noop@internal", *reference = NULL;
    const bool has_options = trial && trial->kind == REFERENCE_TLS_OPTIONS;
    char name[TWIN_NAME_BYTES];
    twin_begin(s, "http", id, name);
    check_rule_print(id, has_options, &s->text);
    own_setting_add(s, "http", "routers", name, "rule", text_take(s), NULL);
    if (trial) {
        (void)buf_printf(&s->text, "%s%s@file", trial->kind == REFERENCE_MIDDLEWARE ? LOADED "," : "", trial->name);
        reference = text_take(s);
    }
    if (has_options) own_setting_add(s, "http", "routers", name, "tls" STEP "options", reference, NULL);
    if (trial && trial->kind == REFERENCE_MIDDLEWARE) middlewares = reference;
    if (trial && trial->kind == REFERENCE_SERVICE) service = reference;
    if (trial && trial->kind == REFERENCE_TRANSPORT) {
        service = arena_strndup(&s->arena, name, strlen(name));
        own_setting_add(s, "http", "services", name, "loadBalancer" STEP "serversTransport", reference, NULL);
        own_setting_add(s, "http", "services", name, "loadBalancer" STEP "servers" STEP "[0]" STEP "url",
                        "http://unused" TWIN_DOMAIN, NULL);
    }
    own_setting_add(s, "http", "routers", name, "middlewares", middlewares, &list_of_names);
    own_setting_add(s, "http", "routers", name, "service", service, NULL);
}

/* A twin is also missing until the proxy has loaded it. The marker tells that from a rejection. */
static void lone_twins_add(struct settings *s) {
    const struct reference_trials *trials = &s->question->trials;
    for (size_t i = 0; s->manages && i < trials->count; i++) {
        lone_twin_add(s, trial_id(&trials->items[i]), &trials->items[i]);
        s->twin_sum += trial_id(&trials->items[i]);
    }
    const uint64_t marker = s->twin_sum ? hash64_of(&s->twin_sum, sizeof s->twin_sum) | 1 : 0;
    if (marker) lone_twin_add(s, marker, NULL);
    if (s->file) *s->file->ret_marker = marker;
}

/* ---- one service ---- */

static void object_add(struct settings *s) {
    if (s->file && s->object->label.kind == PROXY_ROUTER && *s->object->label.protocol == 'u')
        s->file->on_router(s->file->ctx, s->service, s->object, NULL);
    if (s->aliases && s->object->label.kind == PROXY_ROUTER && *s->object->label.protocol != 'u') {
        struct router_reading reading;
        aliases_read(s->aliases, s->site, s->object, &reading);
        reading.is_simple = router_is_simple(&s->site->set, s->object);
        reading.digest = site_digest(s->site, s->object);
        const uint64_t twin = twin_id(&s->aliases->profile, s->service->name, s->object, &reading);
        s->twin_sum += twin;
        if (s->file) s->file->on_router(s->file->ctx, s->service, s->object, &reading);
        if (twin && (s->manages || !s->file)) twin_add(s, twin);
        if (s->manages) router_adapt(s, &reading);
    }
    s->lists_copies = s->copy_count && object_is_sticky(s->object);
    if (must_yield(s->site, s->object)) rule_narrow(s);
    if (proxy_object_balances(s->object)) server_add(s);
    if (s->object->service) {
        routing_name_print(&s->routing, s->site, s->object->service, &s->text);
        setting_add(s, "service", text_take(s), NULL);
    }
    for (const struct proxy_setting *setting = s->object->settings; setting; setting = setting->next)
        label_add(s, setting);
}

static void site_add(struct settings *s) {
    const struct proxy_object *objects = s->site->set.objects;
    struct spec_route routes[SPEC_ROUTES_MAX];
    uint32_t route_count = spec_routes_read(s->site->user.spec, routes);
    bool yields = false;
    for (size_t i = 0; i < s->site->set.object_count; i++)
        yields |= must_yield(s->site, &objects[i]);
    if (yields) others_find(s);
    for (size_t i = 0; i < s->site->set.object_count; i++) {
        s->object = &objects[i];
        if (yields && s->others_overflow && s->object->label.kind == PROXY_ROUTER) continue;
        if (handover_yields(&s->handover, s->site, s->object, routes, route_count)) continue;
        if (site_serves(s->site, s->object)) object_add(s);
    }
}

/* ---- from settings to JSON ---- */

static int setting_order(const void *a, const void *b) {
    const struct setting *x = a, *y = b;
    int order = strcasecmp(x->path, y->path);
    return order ? order : (x->order > y->order) - (x->order < y->order);
}

/* Traefik reads the answer as YAML, which refuses the pairs of escapes that json_string writes for an emoji. */
static void text_write(struct json_writer *w, const char *text, size_t len, size_t mark_at) {
    json_raw(w, "\"", 1);
    for (const char *at = text; at < text + len; at++) {
        if (mark_at && at == text + mark_at) (void)buf_append_byte(w->out, PROXY_FILE_MARK);
        if ((uint8_t)*at < ' ' || *at == '"' || *at == '\\')
            (void)buf_printf(w->out, "\\u%04x", (unsigned)*at);
        else
            (void)buf_append_byte(w->out, (uint8_t)*at);
    }
    (void)buf_append_byte(w->out, '"');
}

static void value_write(struct json_writer *w, const struct setting *setting) {
    if (!setting->list) {
        text_write(w, setting->value, strlen(setting->value), setting->mark_at);
        return;
    }
    json_begin_array(w);
    for (struct proxy_span item = {0}; proxy_item_next(setting->list, setting->value, &item);)
        text_write(w, item.at, item.len, 0);
    json_end_array(w);
}

/* Writes the members of an object, or the items of an array. The paths of all these settings agree up to `at`. A value
 * gives way to settings below it, as tls=true does to tls.certresolver. */
static void tree_write(struct json_writer *w, const struct setting *first, const struct setting *end, size_t at,
                       bool array) {
    for (const struct setting *next; first < end; first = next) {
        const char *part = first->path + at;
        const struct setting *inner = NULL;
        size_t len = strcspn(part, STEP);
        char key[TEXT_BYTES];
        for (next = first;
             next < end && !strncasecmp(next->path + at, part, len) && strcspn(next->path + at, STEP) == len; next++)
            if (!inner && next->path[at + len]) inner = next;
        if (array != (*part == '[')) continue;
        (void)snprintf(key, sizeof key, "%.*s", (int)len, part);
        if (!array) json_key(w, key);
        if (!inner) {
            value_write(w, first);
            continue;
        }
        bool items = inner->path[at + len + 1] == '[';
        (items ? json_begin_array : json_begin_object)(w);
        tree_write(w, inner, next, at + len + 1, items);
        (items ? json_end_array : json_end_object)(w);
    }
}

static bool has_labels(const struct state *state, const struct service *service) {
    return !service->removed && spec_is_proxied(state_version(state, service->version)->parsed);
}

/* Traefik requests a missing certificate again only when its configuration changes, so an unused middleware does. */
static void resolver_round_add(struct settings *s) {
    uint64_t deployed_wall_ms = 0;
    for (const struct service *service = NULL; (service = question_service_after(s->question, s->state, service));) {
        const uint64_t created_wall_ms = state_version(s->state, service->version)->created_wall_ms;
        if (has_labels(s->state, service) && created_wall_ms > deployed_wall_ms) deployed_wall_ms = created_wall_ms;
    }
    (void)buf_printf(&s->text, "conclave:%" PRIu64, resolver_round_wall_ms(deployed_wall_ms, clock_wall_ms()));
    responder_add(s, ROUND, text_take(s));
}

static void configuration_write(struct json_writer *w, const struct question *q, const struct view *view,
                                const struct traefik_file *file, struct aliases *aliases) {
    struct settings s = {
        .question = q, .state = view->state, .routing.state = view->state, .file = file, .aliases = aliases};
    s.manages = file && file->aliases->profile.delivery != PROXY_POLLS;
    arena_init(&s.arena, ARENA_BYTES);
    buf_init(&s.text, VALUE_BYTES);
    buf_init(&s.others, VALUE_BYTES / 4);
    for (const struct service *service = NULL;
         view_goes_on(view, w) && (service = question_service_after(q, view->state, service));)
        if (state_version(view->state, service->version)->ingress.route_count && !service->removed)
            handover_add(&s.handover, view->state, service, routing_site(&s.routing, service));
    for (const struct service *service = NULL;
         aliases && view_goes_on(view, w) && (service = question_service_after(q, view->state, service));)
        if (has_labels(view->state, service)) aliases_add(aliases, routing_site(&s.routing, service));
    if (s.manages) own_objects_add(&s);
    if (aliases) check_objects_add(&s);
    if (aliases && !file && aliases->profile.resolver_count) resolver_round_add(&s);
    for (const struct service *service = NULL;
         view_goes_on(view, w) && (service = question_service_after(q, view->state, service));) {
        if (!has_labels(view->state, service)) continue;
        s.service = service;
        s.site = routing_site(&s.routing, service);
        copies_find(&s, service);
        site_add(&s);
    }
    if (aliases && profile_has_twins(&aliases->profile)) lone_twins_add(&s);
    if (s.arena.error) view_fail(w);
    if (s.count && (!file || s.manages)) {
        qsort(s.items, s.count, sizeof *s.items, setting_order);
        tree_write(w, s.items, s.items + s.count, 0, false);
    }
    free(s.items);
    buf_done(&s.text);
    buf_done(&s.others);
    handover_done(&s.handover);
    routing_done(&s.routing);
    arena_done(&s.arena);
}

void traefik_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *proxy = q->for_own_proxy ? state_cluster_proxy(view->state) : NULL;
    struct aliases aliases = {0};
    if (proxy) proxy_profile_read(state_version(view->state, proxy->version)->parsed, &aliases.profile);
    const bool has_twins = aliases.profile.delivery == PROXY_POLLS && profile_has_twins(&aliases.profile);
    configuration_write(w, q, view, NULL, has_twins ? &aliases : NULL);
    aliases_done(&aliases);
}

/* Traefik runs its files as Go templates, so braces in a key or a value must not reach it as they are. */
static void braces_escape(const struct buf *json, struct buf *ret) {
    bool in_string = false;
    for (size_t i = 0; i < json->len; i++) {
        uint8_t byte = json->data[i];
        if (byte == '"') in_string = !in_string;
        if (in_string && (byte == '{' || byte == '}'))
            (void)buf_printf(ret, "\\u%04x", (unsigned)byte);
        else
            (void)buf_append_byte(ret, byte);
        if (byte == '\\') (void)buf_append_byte(ret, json->data[++i]);
    }
}

void traefik_file_write(const struct question *q, const struct view *view, const struct traefik_file *file,
                        struct buf *ret) {
    struct json_writer w;
    struct buf json;
    buf_init(&json, ret->max);
    json_writer_init(&w, &json);
    json_begin_object(&w);
    configuration_write(&w, q, view, file, file->aliases);
    json_end_object(&w);
    if (json.failed || !view_goes_on(view, &w))
        ret->failed = true;
    else
        braces_escape(&json, ret);
    buf_done(&json);
}
