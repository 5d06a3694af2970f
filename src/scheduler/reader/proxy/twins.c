/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/twins.h"

#include <string.h>

#include "wire/overlay/proxy_file.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

bool profile_has_twins(const struct proxy_profile *profile) {
    return profile_entry_point(profile, (struct proxy_span){ENTRY_POINT_HTTPS, strlen(ENTRY_POINT_HTTPS)}) != NULL;
}

bool rule_is_plain(const char *rule) {
    for (const char *at = rule; at && *at;) {
        const size_t len = strspn(at, LETTERS);
        const char *end = *at == '`' || *at == '"' ? strchr(at + 1, *at) : NULL;
        if (*at == '!' || (end && memchr(at, '{', (size_t)(end - at)))) return false;
        if (len && !proxy_word_among(at, len, "Host Path PathPrefix")) return false;
        at = end ? end + 1 : at + (len ? len : 1);
    }
    return true;
}

static bool has_only_settings(const struct proxy_object *object, const char *names) {
    for (const struct proxy_setting *s = object->settings; s; s = s->next)
        if (!proxy_word_among(s->label.setting, strlen(s->label.setting), names)) return false;
    return true;
}

static bool is_ascii(const char *text) {
    while (*text && (uint8_t)*text < 0x80)
        text++;
    return !*text;
}

bool router_is_simple(const struct proxy_set *set, const struct proxy_object *router) {
    const struct proxy_object *service = router->service;
    const char *rule = proxy_object_value(router, "rule");
    struct proxy_label wanted;
    if (*router->label.protocol != 'h' || router->v2 || !rule_is_plain(rule) || !is_ascii(rule) ||
        !has_only_settings(router, "rule entryPoints service tls tls.certResolver"))
        return false;
    for (const struct proxy_setting *s = router->settings; s && !service; s = s->next) {
        const struct proxy_span name = {s->label.value, strlen(s->label.value)};
        if (s->field->type == TYPE_SERVICE && proxy_reference_read(s, name, &wanted) == PROVIDER_OWN)
            service = proxy_object_find(set, &wanted);
    }
    return service && has_only_settings(service, "loadBalancer.server.port loadBalancer.passHostHeader");
}

static uint64_t hash_add(uint64_t hash, const char *text, size_t len) {
    const uint64_t parts[] = {hash, hash64_of(text, len)};
    return hash64_of(parts, sizeof parts);
}

uint64_t twin_id(const struct proxy_profile *profile, const char *service, const struct proxy_object *router,
                 const struct router_reading *reading) {
    if (!profile_has_twins(profile) || reading->is_redundant || reading->is_simple) return 0;
    uint64_t id = hash_add((uint8_t)*router->label.protocol, service, strlen(service));
    id = hash_add(id, router->label.name, router->label.name_len);
    return (id + reading->digest) | 1;
}

uint64_t trial_id(const struct reference_trial *trial) {
    return hash64_of(trial, sizeof *trial) | 1;
}

/* Traefik accepts TLS options only on a router with a host name. The check does not request that name, because the
 * options may refuse its handshake. */
static void check_rule_begin(uint64_t id, bool has_tls_options, struct buf *ret) {
    (void)buf_printf(
        ret, "Method(`" TWIN_METHOD "`) && (Path(`/" TWIN_ID_FORMAT "`) || Path(`" TWIN_BARE_PATH TWIN_ID_FORMAT "`)",
        id, id);
    if (has_tls_options) (void)buf_printf(ret, " || Host(`" TWIN_ID_FORMAT TWIN_DOMAIN "`)", id);
}

void check_rule_print(uint64_t id, bool has_tls_options, struct buf *ret) {
    check_rule_begin(id, has_tls_options, ret);
    (void)buf_append_byte(ret, ')');
}

/* Traefik takes the host names of a rule for TLS options, passthrough and orders, even where they cannot match. A twin
 * must not change those, so its host matchers become others that take the same arguments. */
static void hostless_rule_print(const struct proxy_object *router, const char *replacement, struct buf *ret) {
    const char *rule = proxy_object_value(router, "rule"), *copied = rule, *end = rule + router->rule.len;
    struct rule_token token = {.at = rule};
    for (rule_token_next(&token); token.kind != RULE_END && token.at < end; rule_token_next(&token)) {
        if (token.kind != RULE_NAME || !proxy_word_among(token.at, token.len, "Host HostHeader HostSNI")) continue;
        (void)buf_printf(ret, "%.*s%s", (int)(token.at - copied), copied, replacement);
        copied = token.at + token.len;
    }
    (void)buf_append(ret, copied, (size_t)(end - copied));
}

/* The router's own rule is in a branch that never matches. For a visitor's request, only the first matcher runs. */
void twin_rule_print(const struct proxy_object *router, uint64_t id, struct buf *ret) {
    if (*router->label.protocol == 'h') {
        check_rule_begin(id, proxy_object_value(router, "tls.options") != NULL, ret);
        (void)buf_append_str(ret, " || Method(`GET`) && (");
        hostless_rule_print(router, "Method", ret);
    } else {
        (void)buf_printf(ret, "HostSNI(`" TWIN_ID_FORMAT TWIN_DOMAIN "`) && (ALPN(`http/1.1`) || (", id);
        hostless_rule_print(router, "ALPN", ret);
    }
    (void)buf_append_str(ret, "))");
}
