/* SPDX-License-Identifier: Apache-2.0 */
#include "services/proxy/client_rules.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/number.h"
#include "wire/networks.h"
#include "wire/overlay/visitors.h"

#define RANGE_BYTES       64
#define PRIVATE_IPV6_BITS 7 /* of the widest private range */

/* A list of these is the usual way to say "private", although it omits the ranges of VPNs and loopback. */
static const struct ipv4_range rfc_1918[] = {{0x0a000000, 8}, {0xac100000, 12}, {0xc0a80000, 16}};

struct coverage {
    struct ipv4_range pool;
    bool has_ranges, has_public, has_pool, has_everything;
    bool has_rfc_1918[ARRAY_SIZE(rfc_1918)];
};

static bool range_covers(struct ipv4_range outer, struct ipv4_range inner) {
    return outer.bits <= inner.bits && ipv4_range_has(outer, inner.base);
}

static bool ipv4_is_private(uint32_t address) {
    char text[IPV4_TEXT_BYTES];
    (void)snprintf(text, sizeof text, IPV4_FORMAT, IPV4_PARTS(address));
    return networks_contain(PRIVATE_IPV4_RANGES, text);
}

static void ipv4_range_add(struct coverage *c, uint32_t address, uint32_t bits) {
    struct ipv4_range range = {address, bits};
    const uint32_t host_mask = (uint32_t)(ipv4_range_size(range) - 1);
    range.base &= ~host_mask;
    bool is_private = ipv4_is_private(range.base) && ipv4_is_private(range.base | host_mask);
    c->has_everything |= bits == 0;
    c->has_public |= !is_private && !range_covers(c->pool, range);
    c->has_pool |= range_covers(range, c->pool);
    for (size_t i = 0; i < ARRAY_SIZE(rfc_1918); i++)
        c->has_rfc_1918[i] |= range_covers(range, rfc_1918[i]);
}

/* An invalid range is reported elsewhere. */
static void range_add(struct coverage *c, struct proxy_span item) {
    char text[RANGE_BYTES];
    uint32_t address;
    if (item.len >= sizeof text || !proxy_network_valid(item)) return;
    (void)snprintf(text, sizeof text, "%.*s", (int)item.len, item.at);
    char *slash = strchr(text, '/');
    if (slash) *slash = '\0';
    const bool is_ipv4 = ipv4_parse(text, strlen(text), &address);
    uint64_t bits = is_ipv4 ? 32 : 128;
    if (slash) (void)number_parse(slash + 1, strlen(slash + 1), bits, &bits);
    c->has_ranges = true;
    if (is_ipv4)
        ipv4_range_add(c, address, (uint32_t)bits);
    else
        c->has_public |= bits < PRIVATE_IPV6_BITS || !networks_contain(PRIVATE_IPV6_RANGES, text);
}

static bool is_word(const char *text, size_t len, const char *word) {
    return len == strlen(word) && ascii_same(text, word, len);
}

static void matchers_add(struct coverage *c, const char *rule) {
    struct rule_token token = {.at = rule};
    char text[RANGE_BYTES];
    bool inside = false;
    for (rule_token_next(&token); token.kind != RULE_END && token.kind != RULE_OTHER; rule_token_next(&token)) {
        if (token.kind == RULE_LINE_END) return;
        if (token.kind == RULE_NAME) inside = is_word(token.at, token.len, "ClientIP");
        if (inside && token.kind == RULE_STRING && rule_string_read(&token, text, sizeof text))
            range_add(c, (struct proxy_span){text, strlen(text)});
    }
}

/* With these settings, a list judges X-Forwarded-For instead of the connection's address. */
static bool reads_header(const struct proxy_object *object) {
    for (const struct proxy_setting *s = object->settings; s; s = s->next) {
        const char *last = strrchr(s->label.setting, '.');
        if (!last) continue;
        if (is_word(last, strlen(last), ".excludedIPs")) return true;
        if (is_word(last, strlen(last), ".depth") && strcmp(s->label.value, "0") != 0) return true;
    }
    return false;
}

static bool is_source_range(const struct proxy_setting *setting) {
    const char *name = setting->label.setting;
    return is_word(name, strlen(name), "ipAllowList.sourceRange") ||
           is_word(name, strlen(name), "ipWhiteList.sourceRange");
}

enum client_rule_fit client_rule_judge(const struct proxy_object *object, const struct proxy_setting *setting,
                                       struct ipv4_range pool) {
    const struct proxy_label *label = &setting->label;
    struct coverage c = {.pool = pool};
    if (label->kind == PROXY_ROUTER && is_word(label->setting, strlen(label->setting), "rule"))
        matchers_add(&c, label->value);
    if (label->kind == PROXY_MIDDLEWARE && is_source_range(setting) && !reads_header(object))
        for (struct proxy_span item = {0}; proxy_item_next(setting->field, label->value, &item);)
            range_add(&c, item);
    if (!c.has_ranges || c.has_everything) return CLIENT_RULE_ABSENT;
    if (c.has_public) return CLIENT_RULE_LISTS_PUBLIC;
    if (!c.has_pool) return CLIENT_RULE_LACKS_POOL;
    for (size_t i = 0; i < ARRAY_SIZE(rfc_1918); i++)
        if (!c.has_rfc_1918[i]) return CLIENT_RULE_TOO_NARROW;
    return CLIENT_RULE_FITS;
}
