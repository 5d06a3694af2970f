/* SPDX-License-Identifier: Apache-2.0
 * A rule is multiplied out into its alternatives. rule.c has checked its grammar and its depth. */
#include "services/proxy/urls.h"

#include <stdio.h>
#include <string.h>

#define PATH_BYTES      128
#define PATH_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/-._~"

struct alternatives {
    struct alternative {
        struct rule_token host, path; /* of the kind RULE_STRING, if it asks for one */
    } items[PROXY_URLS_MAX];
    size_t count;
};

static void alternative_add(struct alternatives *to, struct alternative one) {
    if (to->count < PROXY_URLS_MAX) to->items[to->count++] = one;
}

static bool take(struct rule_token *t, enum rule_token_kind kind) {
    if (t->kind != kind) return false;
    rule_token_next(t);
    return true;
}

static bool is_named(const struct rule_token *t, const char *name) {
    return t->len == strlen(name) && ascii_same(t->at, name, t->len);
}

static void matcher_read(struct rule_token *t, struct alternatives *ret) {
    bool host = is_named(t, "Host") || is_named(t, "HostHeader");
    bool path = is_named(t, "Path") || is_named(t, "PathPrefix");
    (void)take(t, RULE_NAME);
    (void)take(t, RULE_OPEN);
    for (; t->kind == RULE_STRING || t->kind == RULE_COMMA; rule_token_next(t)) {
        if (t->kind == RULE_STRING && host) alternative_add(ret, (struct alternative){.host = *t});
        if (t->kind == RULE_STRING && path) alternative_add(ret, (struct alternative){.path = *t});
    }
    (void)take(t, RULE_CLOSE);
}

static void any_read(struct rule_token *t, struct alternatives *ret);

/* What is negated, and what is neither a host nor a path, asks for nothing that a URL could show. */
static void factor_read(struct rule_token *t, struct alternatives *ret) {
    bool negated = false;
    while (take(t, RULE_NOT))
        negated = !negated;
    if (take(t, RULE_OPEN)) {
        any_read(t, ret);
        (void)take(t, RULE_CLOSE);
    } else {
        matcher_read(t, ret);
    }
    if (negated || !ret->count) *ret = (struct alternatives){.count = 1};
}

static struct rule_token longer(struct rule_token a, struct rule_token b) {
    return a.len >= b.len ? a : b;
}

static void all_read(struct rule_token *t, struct alternatives *ret) {
    *ret = (struct alternatives){.count = 1};
    do {
        const struct alternatives left = *ret;
        struct alternatives right = {0};
        factor_read(t, &right);
        ret->count = 0;
        for (const struct alternative *a = left.items; a < left.items + left.count; a++)
            for (const struct alternative *b = right.items; b < right.items + right.count; b++)
                alternative_add(ret, (struct alternative){longer(a->host, b->host), longer(a->path, b->path)});
    } while (take(t, RULE_AND));
}

static void any_read(struct rule_token *t, struct alternatives *ret) {
    do {
        struct alternatives part;
        all_read(t, &part);
        for (size_t i = 0; i < part.count; i++)
            alternative_add(ret, part.items[i]);
    } while (take(t, RULE_OR));
}

/* An entry point may have TLS in the proxy's own settings, which only its usual names give away. */
static bool is_secure(const struct proxy_object *router) {
    for (const struct proxy_setting *s = router->settings; s; s = s->next)
        for (struct proxy_span item = {0};
             proxy_setting_begins(s, "entrypoints") && proxy_item_next(s->field, s->label.value, &item);)
            if (proxy_word_among(item.at, item.len, "websecure https")) return true;
    return router->has_tls;
}

static void url_add(struct proxy_urls *urls, const struct alternative *one, bool secure) {
    char host[RULE_HOST_BYTES], path[PATH_BYTES + 1] = "/", url[PROXY_URL_BYTES];
    if (!one->host.len || !rule_string_read(&one->host, host, sizeof host)) return;
    if (one->path.len && !rule_string_read(&one->path, path, sizeof path)) return;
    size_t host_len = rule_host_length(host), path_len = strspn(path, PATH_CHARACTERS), at = 0;
    if (!host_len || path[path_len] || path_len == PATH_BYTES) return;
    (void)snprintf(url, sizeof url, "%s://%.*s%s", secure ? "https" : "http", (int)host_len, host, path);
    while (at < urls->count && strcmp(strchr(urls->items[at], ':'), strchr(url, ':')) != 0)
        at++;
    if (at == PROXY_URLS_MAX || (at < urls->count && !secure)) return;
    memcpy(urls->items[at], url, strlen(url) + 1);
    urls->count += at == urls->count;
}

void proxy_urls_add(struct proxy_urls *urls, const struct proxy_object *object) {
    if (object->faulty || object->label.kind != PROXY_ROUTER || strcmp(object->label.protocol, "http") != 0) return;
    struct rule_token token = {.at = proxy_object_value(object, "rule")};
    struct alternatives all = {0};
    if (!token.at) return;
    rule_token_next(&token);
    any_read(&token, &all);
    bool secure = is_secure(object);
    for (size_t i = 0; i < all.count; i++)
        url_add(urls, &all.items[i], secure);
}
