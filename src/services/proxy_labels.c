/* SPDX-License-Identifier: Apache-2.0 */
#include "services/proxy_labels.h"

#include <string.h>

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

/* Passes over the word and its dot, if the text begins with them. */
static bool word_take(const char **text, const char *word) {
    size_t len = strlen(word);
    if (!ascii_same(*text, word, len) || (*text)[len] != '.') return false;
    *text += len + 1;
    return true;
}

const char *proxy_kind_name(enum proxy_kind kind) {
    return kind == PROXY_ROUTER ? "routers" : kind == PROXY_SERVICE ? "services" : "middlewares";
}

static const Conclave__Services__Pair *pair_at(const Spec *spec, size_t i) {
    if (i < spec->n_deploy_labels) return spec->deploy_labels[i];
    return i - spec->n_deploy_labels < spec->n_labels ? spec->labels[i - spec->n_deploy_labels] : NULL;
}

static bool is_disabled(const Spec *spec) {
    const Conclave__Services__Pair *pair;
    for (size_t i = 0; (pair = pair_at(spec, i)); i++)
        if (is_word(pair->key, "traefik.enable")) return is_word(pair->value, "false");
    return false;
}

static bool label_read(const Conclave__Services__Pair *pair, struct proxy_label *ret) {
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
    while ((pair = pair_at(spec, (*at)++)))
        if (label_read(pair, ret)) return true;
    return false;
}

bool spec_is_proxied(const Spec *spec) {
    struct proxy_label label;
    return proxy_label_next(spec, &(size_t){0}, &label);
}

/* ---- host names ---- */

struct host_walk {
    size_t label;
    const char *rest; /* of a rule; NULL: the next rule is due */
    bool inside;      /* the brackets of Host or HostSNI */
};

/* Returns the length of the next name in the rule, or 0 at its end. */
static size_t rule_host_next(struct host_walk *w, const char **ret) {
    for (; *w->rest; w->rest++) {
        if (ascii_same(w->rest, "Host(", 5) || ascii_same(w->rest, "HostSNI(", 8) ||
            ascii_same(w->rest, "HostHeader(", 11))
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

static size_t host_next(const Spec *spec, struct host_walk *w, const char **ret) {
    for (struct proxy_label label;;) {
        size_t len = w->rest ? rule_host_next(w, ret) : 0;
        if (len) return len;
        if (!proxy_label_next(spec, &w->label, &label)) return 0;
        w->rest = label.kind == PROXY_ROUTER && is_word(label.setting, "rule") ? label.value : NULL;
        w->inside = false;
    }
}

size_t proxy_host_shared(const Spec *a, const Spec *b, const char **ret) {
    struct host_walk outer = {0};
    for (size_t len; (len = host_next(b, &outer, ret));) {
        struct host_walk inner = {0};
        const char *other;
        for (size_t other_len; (other_len = host_next(a, &inner, &other));)
            if (other_len == len && ascii_same(other, *ret, len)) return len;
    }
    return 0;
}
