/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/proxy_labels.h"

#include <string.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/slab.h"
#include "services/spec/authority.h"

typedef Conclave__Services__Spec Spec;

static int lower(char c) {
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

bool ascii_same(const char *a, const char *b, size_t len) {
    for (size_t i = 0; i < len; i++) {
        if (lower(a[i]) != lower(b[i])) return false;
        if (!a[i]) break;
    }
    return true;
}

static bool is_word(const char *text, const char *word) {
    return ascii_same(text, word, strlen(word) + 1);
}

/* Skips the word and its dot, if the text begins with them. */
static bool word_take(const char **text, const char *word) {
    size_t len = strlen(word);
    if (!ascii_same(*text, word, len) || (*text)[len] != '.') return false;
    *text += len + 1;
    return true;
}

const char *proxy_kind_name(enum proxy_kind kind) {
    return kind == PROXY_ROUTER ? "routers" : kind == PROXY_SERVICE ? "services" : "middlewares";
}

const Conclave__Services__Pair *proxy_pair_at(const Spec *spec, size_t i) {
    if (i < spec->n_deploy_labels) return spec->deploy_labels[i];
    return i - spec->n_deploy_labels < spec->n_labels ? spec->labels[i - spec->n_deploy_labels] : NULL;
}

static bool is_disabled(const Spec *spec) {
    const Conclave__Services__Pair *pair;
    for (size_t i = 0; (pair = proxy_pair_at(spec, i)); i++)
        if (is_word(pair->key, "traefik.enable")) return is_word(pair->value, "false");
    return false;
}

bool proxy_label_read(const Conclave__Services__Pair *pair, struct proxy_label *ret) {
    const char *rest = pair->key;
    if (!word_take(&rest, "traefik")) return false;
    ret->protocol = word_take(&rest, "http")  ? "http"
                    : word_take(&rest, "tcp") ? "tcp"
                    : word_take(&rest, "udp") ? "udp"
                                              : NULL;
    ret->kind = PROXY_ROUTER;
    while (ret->protocol && !word_take(&rest, proxy_kind_name(ret->kind))) {
        if (ret->kind == PROXY_MIDDLEWARE) return false;
        ret->kind = (enum proxy_kind)(ret->kind + 1);
    }
    ret->name = rest;
    ret->name_len = strcspn(rest, ".[@");
    ret->setting = rest + ret->name_len + (rest[ret->name_len] != '\0');
    ret->value = pair->value;
    return ret->protocol && ret->name_len && rest[ret->name_len] == '.' && *ret->setting;
}

bool proxy_label_next(const Spec *spec, size_t *at, struct proxy_label *ret) {
    const Conclave__Services__Pair *pair;
    if (!spec->n_networks || (*at == 0 && is_disabled(spec))) return false;
    while ((pair = proxy_pair_at(spec, (*at)++)))
        if (proxy_label_read(pair, ret)) return true;
    return false;
}

bool spec_is_proxied(const Spec *spec) {
    struct proxy_label label;
    return proxy_label_next(spec, &(size_t){0}, &label);
}

/* The spellings are those of Go's ParseBool. */
static bool is_true(const char *value) {
    return is_word(value, "true") || is_word(value, "t") || is_word(value, "1");
}

bool proxy_label_is_sticky(const struct proxy_label *label) {
    const char *rest = label->setting;
    if (label->kind != PROXY_SERVICE || !word_take(&rest, "loadbalancer")) return false;
    if (is_word(rest, "strategy")) return is_word(label->value, "hrw");
    if (!word_take(&rest, "sticky")) return false;
    return is_word(rest, "cookie") ? is_true(label->value) : word_take(&rest, "cookie");
}

bool spec_keeps_virtual_address(const Spec *spec) {
    const Conclave__Services__Pair *pair;
    for (size_t i = 0; (pair = proxy_pair_at(spec, i)); i++)
        if (is_word(pair->key, "traefik.docker.lbswarm") || is_word(pair->key, "traefik.swarm.lbswarm"))
            return is_true(pair->value);
    return false;
}

bool spec_is_sticky(const Spec *spec) {
    struct proxy_label label;
    bool sticky = false;
    for (size_t at = 0; !sticky && proxy_label_next(spec, &at, &label);)
        sticky = proxy_label_is_sticky(&label);
    return sticky && !spec_keeps_virtual_address(spec);
}

/* Whether the last part of an image's name or of a path is that, whatever its tag or its digest. */
static bool is_called_traefik(const char *text) {
    const char *name = text && strrchr(text, '/') ? strrchr(text, '/') + 1 : text;
    return name && strcspn(name, ":@") == strlen("traefik") && !strncmp(name, "traefik", strlen("traefik"));
}

bool spec_runs_proxy(const Spec *spec) {
    for (size_t i = 0; i < spec->n_arguments; i++)
        if (strstr(spec->arguments[i], PROXY_PROVIDER_PATH)) return true;
    for (size_t i = 0; i < spec->n_environment; i++)
        if (strstr(spec->environment[i]->value, PROXY_PROVIDER_PATH)) return true;
    return is_called_traefik(spec->image) || is_called_traefik(spec->stack_service) ||
           (spec->n_entrypoint && is_called_traefik(spec->entrypoint[0])) ||
           (spec->n_arguments && is_called_traefik(spec->arguments[0]));
}

/* ---- host names ---- */

static const char *rule_of(const struct proxy_label *label) {
    return label->kind == PROXY_ROUTER && is_word(label->setting, "rule") ? label->value : NULL;
}

size_t proxy_name_next(const Spec *spec, struct proxy_name_walk *w) {
    for (struct proxy_label label;;) {
        size_t len = w->rule.token.at ? rule_host_next(&w->rule) : 0;
        if (len) return len;
        if (!proxy_label_next(spec, &w->label, &label)) return 0;
        w->rule.token = (struct rule_token){.at = rule_of(&label)};
        w->rule.inside = false;
    }
}

/* Returns the length of the next name in the rule, or 0 at its end. */
static size_t plain_host_next(struct proxy_host_walk *w, const char **ret) {
    for (; *w->rest; w->rest++) {
        if (lower(*w->rest) == 'h' && (ascii_same(w->rest, "Host(", 5) || ascii_same(w->rest, "HostSNI(", 8) ||
                                       ascii_same(w->rest, "HostHeader(", 11)))
            w->inside = true;
        if (*w->rest == ')') w->inside = false;
        const char *end = *w->rest == '`' || *w->rest == '"' ? strchr(w->rest + 1, *w->rest) : NULL;
        if (!end) continue;
        *ret = w->rest + 1;
        size_t len = (size_t)(end - *ret);
        w->rest = end;
        if (len && end[-1] == '.') len--;
        if (!w->inside || !len || **ret == '*') continue;
        w->rest++;
        return len;
    }
    return 0;
}

size_t proxy_host_next(const Spec *spec, struct proxy_host_walk *w, const char **ret) {
    for (struct proxy_label label;;) {
        size_t len = w->rest ? plain_host_next(w, ret) : 0;
        if (len) return len;
        if (!proxy_label_next(spec, &w->label, &label)) return 0;
        w->rest = rule_of(&label);
        w->inside = false;
    }
}

uint64_t proxy_host_hash(const char *host, size_t len) {
    uint64_t hash = 0;
    for (size_t at = 0; at < len;) {
        char piece[256];
        size_t n = 0;
        while (n < sizeof piece && at < len)
            piece[n++] = (char)lower(host[at++]);
        hash = 31 * hash + hash64_of(piece, n);
    }
    return hash;
}

struct host {
    const char *name;
    size_t len;
};

static bool is_host(const void *hosts, const void *key, uint64_t number) {
    const struct host *a = slab_get(hosts, number), *b = key;
    return a->len == b->len && ascii_same(a->name, b->name, a->len);
}

size_t proxy_host_shared(const Spec *a, const Spec *b, const char **ret) {
    struct proxy_host_walk of_a = {0}, of_b = {0};
    struct slab_table hosts; /* of `a`, from 1 */
    struct map index = {0};
    struct host host = {0};
    slab_init(&hosts, sizeof host);
    while ((host.len = proxy_host_next(a, &of_a, &host.name))) {
        uint64_t hash = proxy_host_hash(host.name, host.len);
        if (map_get(&index, hash, is_host, &hosts, &host)) continue;
        *(struct host *)slab_put(&hosts, slab_count(&hosts) + 1) = host;
        map_put(&index, hash, slab_count(&hosts));
    }
    while ((host.len = proxy_host_next(b, &of_b, &host.name)))
        if (map_get(&index, proxy_host_hash(host.name, host.len), is_host, &hosts, &host)) break;
    map_done(&index);
    slab_done(&hosts);
    *ret = host.name;
    return host.len;
}
