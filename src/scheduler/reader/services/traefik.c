/* SPDX-License-Identifier: Apache-2.0
 * Each label becomes a setting with a path. The paths are sorted, and then written as one tree.
 *
 * What the service shop-web calls "web" is "shop-web:web" here, so that two stacks of one file do not collide. */
#include "scheduler/reader/services/traefik.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "wire/overlay/netview.h"
#include "scheduler/state/networks.h"
#include "services/spec/proxy_labels.h"

#define ARENA_BYTES (256u << 20)
#define TEXT_BYTES  1024
#define DEPTH_MAX   12
#define STEP        "\001" /* between the parts of a path; it sorts before all that a part may have */
#define OWN_SERVICE "default"
#define SERVER      "loadbalancer.server."

/* Labels write these as one text with commas, and the provider wants a list. */
static const char lists[] =
    "|accesscontrolallowheaders|accesscontrolallowmethods|accesscontrolalloworiginlist|"
    "accesscontrolalloworiginlistregex|accesscontrolexposeheaders|addauthcookiestoresponse|allowedhosts|alloworigins|"
    "authrequestheaders|authresponseheaders|encodings|entrypoints|excludedcontenttypes|excludedips|hostsproxyheaders|"
    "includedcontenttypes|middlewares|parentrefs|prefixes|sans|sourcerange|status|stripprefixregex.regex|users|";

struct setting {
    const char *path;
    const char *value;
    bool is_list;
    size_t order; /* Of two with one path, the first holds. */
};

struct settings {
    const struct question *question;
    const struct state *state;
    struct arena arena;
    struct setting *items;
    size_t count;
    const struct service *service; /* whose labels are being read */
    const Conclave__Services__Spec *spec;
};

static __attribute__((format(printf, 2, 3))) char *text_of(struct settings *s, const char *fmt, ...) {
    char text[TEXT_BYTES];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    return arena_strndup(&s->arena, text, strlen(text));
}

static const Conclave__Services__Spec *spec_of(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed;
}

/* ---- names ---- */

static bool has_name(const struct proxy_label *label, const char *name, size_t len) {
    return label->name_len == len && !strncasecmp(label->name, name, len);
}

/* Returns the value of a setting of that object, or with `setting` NULL of any. */
static const char *value_of(const Conclave__Services__Spec *spec, const struct proxy_label *of, const char *setting) {
    struct proxy_label label;
    for (size_t at = 0; proxy_label_next(spec, &at, &label);)
        if (!strcmp(label.protocol, of->protocol) && label.kind == of->kind &&
            has_name(&label, of->name, of->name_len) && (!setting || !strcasecmp(label.setting, setting)))
            return label.value;
    return NULL;
}

/* Looks in the service itself, then in its stack, and then in its role. */
static const struct service *definer_of(const struct settings *s, const struct proxy_label *wanted) {
    const struct service *found = NULL;
    if (value_of(s->spec, wanted, NULL)) return s->service;
    for (const struct service *other = NULL; (other = question_service_after(s->question, s->state, other));) {
        const Conclave__Services__Spec *spec = spec_of(s->state, other);
        if (other->removed || other->framework != s->service->framework || !value_of(spec, wanted, NULL)) continue;
        if (!strcmp(spec->stack, s->spec->stack)) return other;
        if (!found) found = other;
    }
    return found ? found : s->service;
}

/* Names of other providers, such as api@internal, stay as they are. */
static void reference_print(const struct settings *s, struct proxy_label wanted, struct buf *ret) {
    const char *at = memchr(wanted.name, '@', wanted.name_len);
    size_t rest = at ? wanted.name_len - (size_t)(at - wanted.name) : 0;
    bool ours = !at || (rest == 7 && !strncmp(at, "@docker", rest)) || (rest == 6 && !strncmp(at, "@swarm", rest));
    if (ours) wanted.name_len -= rest;
    if (ours) (void)buf_printf(ret, "%s:", definer_of(s, &wanted)->name);
    (void)buf_append(ret, wanted.name, wanted.name_len);
}

static const char *references_of(struct settings *s, const struct proxy_label *label, enum proxy_kind kind) {
    struct buf text;
    buf_init(&text, 4 * TEXT_BYTES);
    for (const char *at = label->value; *(at += strspn(at, ", ")); at += strcspn(at, ", ")) {
        if (text.len) (void)buf_append_byte(&text, ',');
        reference_print(s, (struct proxy_label){label->protocol, kind, at, strcspn(at, ", "), NULL, NULL}, &text);
    }
    const char *ret = text.len ? arena_strndup(&s->arena, (const char *)text.data, text.len) : "";
    buf_done(&text);
    return ret;
}

/* ---- from labels to settings ---- */

static bool is_list(const char *setting) {
    const char *dot = strrchr(setting, '.');
    char whole[64], last[64];
    (void)snprintf(whole, sizeof whole, "|%.60s|", setting);
    (void)snprintf(last, sizeof last, "|%.60s|", dot ? dot + 1 : setting);
    return !strcasestr(setting, "customre") && (strcasestr(lists, whole) || strcasestr(lists, last));
}

/* "tls.domains[0].main" has the parts tls, domains, [0] and main. */
static void setting_add(struct settings *s, const struct proxy_label *of, const char *setting, const char *value) {
    char parts[TEXT_BYTES / 2];
    size_t len = 0, depth = 0;
    for (const char *at = setting; *at && len + 2 < sizeof parts; at++) {
        if (*at == '[' || *at == '.') parts[len++] = *STEP;
        if (*at != '.') parts[len++] = *at;
        depth += *at == '[' || *at == '.' || *at == *STEP;
    }
    parts[len] = '\0';
    const char *path = text_of(s, "%s" STEP "%s" STEP "%s:%.*s" STEP "%s", of->protocol, proxy_kind_name(of->kind),
                               s->service->name, (int)of->name_len, of->name, parts);
    if (!path || !value || depth + 4 > DEPTH_MAX || memchr(of->name, *STEP, of->name_len)) return;
    s->items = array_grow(s->items, s->count, sizeof *s->items);
    s->items[s->count] = (struct setting){path, value, is_list(setting), s->count};
    s->count++;
}

static void server_add(struct settings *s, const struct proxy_label *service) {
    const char *port = value_of(s->spec, service, SERVER "port"), *scheme = value_of(s->spec, service, SERVER "scheme");
    const char *url = value_of(s->spec, service, SERVER "url");
    uint32_t address = service_address(s->state, s->spec->stack, s->service->name);
    if (!port) port = text_of(s, "%u", spec_first_inside_port(s->spec) ? spec_first_inside_port(s->spec) : 80u);
    const char *at = port ? text_of(s, IPV4_FORMAT ":%.5s", IPV4_PARTS(address), port) : NULL;
    if (strcmp(service->protocol, "http") != 0)
        setting_add(s, service, "loadbalancer.servers[0].address", at);
    else if (at)
        setting_add(s, service, "loadbalancer.servers[0].url",
                    url ? url : text_of(s, "%.10s://%s", scheme ? scheme : "http", at));
}

/* A router that names no service gets the first that the labels define, or one for the first port. */
static void router_complete(struct settings *s, const struct proxy_label *router) {
    struct proxy_label service;
    size_t at = 0;
    bool found = false;
    while (!found && proxy_label_next(s->spec, &at, &service))
        found = service.kind == PROXY_SERVICE && !strcmp(service.protocol, router->protocol);
    if (!found)
        service = (struct proxy_label){router->protocol, PROXY_SERVICE, OWN_SERVICE, strlen(OWN_SERVICE), NULL, NULL};
    if (!found) server_add(s, &service);
    setting_add(s, router, "service", text_of(s, "%s:%.*s", s->service->name, (int)service.name_len, service.name));
}

static void label_take(struct settings *s, const struct proxy_label *label) {
    const char *dot = strrchr(label->setting, '.'), *last = dot ? dot + 1 : label->setting, *value = label->value;
    if (label->kind == PROXY_SERVICE && !strncasecmp(label->setting, "loadbalancer.", strlen("loadbalancer.")))
        server_add(s, label);
    if (label->kind == PROXY_SERVICE && !strncasecmp(label->setting, SERVER, strlen(SERVER))) return;
    if (label->kind == PROXY_ROUTER && !value_of(s->spec, label, "service")) router_complete(s, label);
    if (!strcasecmp(last, "middlewares")) value = references_of(s, label, PROXY_MIDDLEWARE);
    if (!strcasecmp(label->setting, "service") || !strcasecmp(label->setting, "errors.service"))
        value = references_of(s, label, PROXY_SERVICE);
    if (value && (*value || !is_list(label->setting))) setting_add(s, label, label->setting, value);
}

/* ---- from settings to JSON ---- */

static int setting_order(const void *a, const void *b) {
    const struct setting *x = a, *y = b;
    int order = strcasecmp(x->path, y->path);
    return order ? order : (x->order > y->order) - (x->order < y->order);
}

static void value_write(struct json_writer *w, const struct setting *setting) {
    if (!setting->is_list) {
        json_string(w, setting->value);
        return;
    }
    json_begin_array(w);
    for (const char *at = setting->value; *(at += strspn(at, ", ")); at += strcspn(at, ",")) {
        size_t len = strcspn(at, ",");
        while (at[len - 1] == ' ')
            len--;
        json_string_len(w, at, len);
    }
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

void traefik_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct settings s = {.question = q, .state = view->state};
    struct proxy_label label;
    arena_init(&s.arena, ARENA_BYTES);
    while (view_goes_on(view, w) && (s.service = question_service_after(q, view->state, s.service))) {
        s.spec = spec_of(view->state, s.service);
        for (size_t at = 0; !s.service->removed && proxy_label_next(s.spec, &at, &label);)
            label_take(&s, &label);
    }
    if (s.arena.error) view_fail(w);
    if (s.count) {
        qsort(s.items, s.count, sizeof *s.items, setting_order);
        tree_write(w, s.items, s.items + s.count, 0, false);
    }
    free(s.items);
    arena_done(&s.arena);
}
