/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/aliases.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/hash.h"
#include "wire/overlay/netview.h"

#define HTTP_NAMES  "web http insecure"
#define HTTPS_NAMES "websecure https secure web-secure web_secure websecured"

_Static_assert(PROFILE_ITEMS_MAX <= 32, "a set of entry points has a bit for each");

struct https_use { /* of one host name, or of one rule, on the HTTPS entry point */
    uint64_t key;
    const char *stack; /* of the first router that needs no alias, or NULL */
    bool has_several_stacks;
};

struct entry_point_set {
    uint32_t named, aliased; /* bits by the position in the profile */
};

static uint32_t bit_of(const struct proxy_profile *p, const struct entry_point *e) {
    return e ? 1u << (e - p->entry_points) : 0;
}

static uint32_t bit_named(const struct proxy_profile *p, const char *name) {
    return bit_of(p, profile_entry_point(p, (struct proxy_span){name, strlen(name)}));
}

/* Some files prefix the names with their project's name and an underscore. */
static uint32_t alias_find(const struct proxy_profile *p, const char *stack, struct proxy_span name) {
    size_t len = strlen(stack);
    if (name.len > len + 1 && !strncmp(name.at, stack, len) && name.at[len] == '_')
        name = (struct proxy_span){name.at + len + 1, name.len - len - 1};
    if (proxy_word_among(name.at, name.len, HTTPS_NAMES)) return bit_named(p, ENTRY_POINT_HTTPS);
    return proxy_word_among(name.at, name.len, HTTP_NAMES) ? bit_named(p, ENTRY_POINT_HTTP) : 0;
}

void entry_point_names_write(const struct proxy_profile *p, char ret[ENTRY_POINT_NAMES_BYTES]) {
    char *end = stpcpy(ret, HTTP_NAMES " " HTTPS_NAMES);
    for (size_t i = 0; i < p->entry_point_count; i++)
        end = stpcpy(stpcpy(end, " "), p->entry_points[i].name);
}

static uint32_t defaults_of(const struct proxy_profile *p) {
    uint32_t all = 0, marked = 0;
    for (const struct entry_point *e = p->entry_points; e < p->entry_points + p->entry_point_count; e++) {
        all |= bit_of(p, e);
        if (e->is_default) marked |= bit_of(p, e);
    }
    return marked ? marked : all;
}

static bool is_http(const struct proxy_object *router) {
    return !strcmp(router->label.protocol, "http");
}

/* A TCP router without TLS takes everything that reaches its entry point, so it never gets an alias. */
static struct entry_point_set entry_points_of(const struct proxy_profile *p, const struct site *site,
                                              const struct proxy_object *router) {
    static const struct proxy_field list = {.type = TYPE_TEXT, .is_list = true};
    const char *names = site_entry_points(site, router);
    struct entry_point_set set = {0};
    if (!names) names = proxy_object_value(router, "entryPoints");
    if (!names || !*names) return (struct entry_point_set){.named = defaults_of(p)};
    for (struct proxy_span name = {0}; proxy_item_next(&list, names, &name);) {
        const struct entry_point *e = profile_entry_point(p, name);
        set.named |= bit_of(p, e);
        if (!e && (is_http(router) || router->has_tls)) set.aliased |= alias_find(p, site->user.spec->stack, name);
    }
    set.aliased &= ~set.named;
    return set;
}

static bool has_key(const void *uses, const void *key, uint64_t place) {
    return ((const struct https_use *)uses)[place - 1].key == *(const uint64_t *)key;
}

static struct https_use *use_find(const struct aliases *a, uint64_t key) {
    uint64_t place = map_get(&a->index, key, has_key, a->uses, &key);
    return place ? &a->uses[place - 1] : NULL;
}

/* `stack` is NULL for a router that needs an alias. */
static void use_add(struct aliases *a, uint64_t key, const char *stack) {
    if (!use_find(a, key)) {
        a->uses = array_grow(a->uses, a->count, sizeof *a->uses);
        a->uses[a->count++] = (struct https_use){.key = key};
        map_put(&a->index, key, a->count);
    }
    struct https_use *use = use_find(a, key);
    use->has_several_stacks |= stack && use->stack && strcmp(stack, use->stack) != 0;
    if (!use->stack) use->stack = stack;
}

static uint64_t rule_key(const struct proxy_object *router) {
    const char *rule = proxy_object_value(router, "rule");
    return hash64_of(rule, strlen(rule));
}

static size_t host_next(const struct proxy_object *router, struct rule_host_walk *walk) {
    if (!walk->token.at) walk->token.at = proxy_object_value(router, "rule");
    return rule_host_next(walk);
}

void aliases_add(struct aliases *a, const struct site *site) {
    const uint32_t https = bit_named(&a->profile, ENTRY_POINT_HTTPS);
    for (const struct proxy_object *o = site->set.objects; o < site->set.objects + site->set.object_count; o++) {
        if (o->label.kind != PROXY_ROUTER || *o->label.protocol == 'u' || !site_serves(site, o)) continue;
        const struct entry_point_set set = entry_points_of(&a->profile, site, o);
        const char *stack = set.named & https ? site->user.spec->stack : NULL;
        struct rule_host_walk walk = {0};
        if (!((set.named | set.aliased) & https)) continue;
        use_add(a, rule_key(o), stack);
        for (size_t len; (len = host_next(o, &walk));)
            use_add(a, proxy_host_hash(walk.name, len), stack);
    }
}

static bool has_name_on_https(const struct aliases *a, const struct proxy_object *router) {
    struct rule_host_walk walk = {0};
    for (size_t len; (len = host_next(router, &walk));)
        if (use_find(a, proxy_host_hash(walk.name, len))) return true;
    return false;
}

/* The routers of one stack were written for each other, so they compete as usual unless their rules are equal. */
static bool would_displace(const struct aliases *a, const struct site *site, const struct proxy_object *router) {
    const struct https_use *use = use_find(a, rule_key(router));
    struct rule_host_walk walk = {0};
    if (router->rule.wide || (use && use->stack)) return true;
    for (size_t len; (len = host_next(router, &walk));) {
        use = use_find(a, proxy_host_hash(walk.name, len));
        if (use && use->stack && (use->has_several_stacks || strcmp(use->stack, site->user.spec->stack) != 0))
            return true;
    }
    return false;
}

/* A router with TLS settings of its own does not inherit the entry point's resolver. */
static const char *resolver_of(const struct proxy_profile *p, const struct proxy_object *router) {
    const char *label = proxy_object_value(router, "tls.certResolver");
    return label && profile_has_resolver(p, label) ? NULL : p->resolver;
}

static bool passes_tls_through(const struct proxy_object *router) {
    const char *label = proxy_object_value(router, "tls.passthrough");
    return label && proxy_bool(label) == 1;
}

static void entry_points_write(const struct proxy_profile *p, uint32_t set, bool http, struct router_reading *ret) {
    char *end = ret->entry_points;
    for (const struct entry_point *e = p->entry_points; e < p->entry_points + p->entry_point_count; e++) {
        if (!(set & bit_of(p, e))) continue;
        end = stpcpy(stpcpy(end, end == ret->entry_points ? "" : ","), e->name);
        ret->has_tls |= http && e->has_tls;
    }
}

void aliases_read(const struct aliases *a, const struct site *site, const struct proxy_object *router,
                  struct router_reading *ret) {
    const struct proxy_profile *p = &a->profile;
    const struct entry_point *web =
        profile_entry_point(p, (struct proxy_span){ENTRY_POINT_HTTP, strlen(ENTRY_POINT_HTTP)});
    const uint32_t http = bit_of(p, web), https = bit_named(p, ENTRY_POINT_HTTPS);
    struct entry_point_set set = entry_points_of(p, site, router);
    *ret = (struct router_reading){.has_tls = router->has_tls && !passes_tls_through(router)};
    if (ret->has_tls) ret->resolver = resolver_of(p, router);
    if (web && web->redirects && is_http(router) && (set.named | set.aliased) == http) {
        ret->is_redundant = router->rule.wide || has_name_on_https(a, router);
        if (!ret->is_redundant) set = (struct entry_point_set){.aliased = https};
    }
    ret->is_aliased = set.aliased != 0;
    ret->yields = (set.aliased & https) && would_displace(a, site, router);
    ret->on_https = (set.named | set.aliased) & https;
    ret->on_http = ((set.named | set.aliased) & http) && !web->redirects && !router->has_tls;
    entry_points_write(p, set.named | set.aliased, is_http(router), ret);
}

void aliases_done(struct aliases *a) {
    free(a->uses);
    map_done(&a->index);
}
