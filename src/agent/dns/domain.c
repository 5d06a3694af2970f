/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/dns/domain.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#define COPIES_MAX     CONCLAVE__LINK__ENDPOINTS__LIMIT__COPIES
#define SRV_HEAD_BYTES 6 /* priority, weight and port */
#define NEGATIVE_TTL_S 1

/* ---- names ---- */

/* Cuts the last label off the text, and returns it. NULL: none is left. */
static const char *label_take(char **text) {
    char *first = *text, *dot = first ? strrchr(first, '.') : NULL;
    if (!dot) {
        *text = NULL;
        return first;
    }
    *dot = '\0';
    return dot + 1;
}

static bool word_read(const char *label, char ret[DNS_LABEL_MAX + 1]) {
    (void)snprintf(ret, DNS_LABEL_MAX + 1, "%.*s", DNS_LABEL_MAX, label);
    return *label && !strpbrk(label, "_?");
}

static bool protocol_read(const char *label, struct domain_name *ret) {
    ret->udp = !strcmp(label, "_udp");
    return ret->udp || !strcmp(label, "_tcp");
}

static bool address_read(const char *label, int family, struct domain_name *ret) {
    char text[DNS_LABEL_MAX + 1];
    if (!word_read(label, text)) return false;
    for (char *dash = strchr(text, '-'); dash; dash = strchr(dash, '-'))
        *dash = family == AF_INET ? '.' : ':';
    ret->address_len = family == AF_INET ? 4 : 16;
    return inet_pton(family, text, ret->address) == 1;
}

/* Reads what stands before _tcp or _udp. */
static enum domain_kind port_read(char *text, char ret[DNS_LABEL_MAX + 1]) {
    const char *label = label_take(&text);
    if (!label) return DOMAIN_BRANCH;
    return !text && *label == '_' && word_read(label + 1, ret) ? DOMAIN_PORT : DOMAIN_NOTHING;
}

static enum domain_kind labels_read(char *text, struct domain_name *ret) {
    const char *label = label_take(&text);
    if (!label || strcmp(label, DOMAIN_NAME) != 0) return DOMAIN_OUTSIDE;
    label = label_take(&text);
    if (!label) return DOMAIN_APEX;
    if (protocol_read(label, ret)) return port_read(text, ret->service);
    if (!word_read(label, ret->service)) return DOMAIN_NOTHING;
    label = label_take(&text);
    if (!label) return DOMAIN_SERVICE;
    if (protocol_read(label, ret)) return port_read(text, ret->port);
    return !text && (address_read(label, AF_INET, ret) || address_read(label, AF_INET6, ret)) ? DOMAIN_ADDRESS
                                                                                              : DOMAIN_NOTHING;
}

void domain_name_read(const struct dns_query *query, struct domain_name *ret) {
    char text[sizeof query->text];
    struct app_name app;
    memcpy(text, query->text, sizeof text);
    *ret = (struct domain_name){0};
    if (app_name_read(text, &app)) {
        *ret = (struct domain_name){
            .kind = app.of_ports ? DOMAIN_PORT : DOMAIN_SERVICE, .app_zone = app.zone, .udp = app.udp};
        memcpy(ret->port, app.port, sizeof ret->port);
        app_name_lookup(&app, ret->service);
        return;
    }
    ret->kind = labels_read(text, ret);
    if (ret->kind != DOMAIN_SERVICE && ret->kind != DOMAIN_PORT) ret->service[0] = '\0';
}

static size_t target_write(ProtobufCBinaryData address, const char *service, uint8_t *ret) {
    char text[DNS_NAME_MAX];
    size_t len = 0;
    bool v4 = address.len == 4;
    for (size_t i = 0; i < address.len; i += v4 ? 1 : 2) {
        unsigned part = v4 ? address.data[i] : dns_load16(address.data + i);
        len += (size_t)snprintf(text + len, sizeof text - len, v4 ? "%s%u" : "%s%x", i ? "-" : "", part);
    }
    (void)snprintf(text + len, sizeof text - len, ".%.*s." DOMAIN_NAME, (int)strcspn(service, "."), service);
    return dns_name_write(text, ret);
}

/* ---- records ---- */

struct answer {
    struct dns_reply *reply;
    struct domain_name name;
    uint32_t ttl_s;
    const Conclave__Link__Endpoint *copies[COPIES_MAX];
    size_t count;
};

static bool wanted(const struct answer *a, enum dns_type type) {
    return a->reply->query->type == type || a->reply->query->type == DNS_ANY;
}

/* Returns the next port of the copy that the name means, from *at on, or 0. */
static uint32_t port_next(const Conclave__Link__Endpoint *copy, const struct domain_name *name, size_t *at) {
    while (*at < copy->n_named_ports) {
        const Conclave__Link__Endpoint__Port *port = copy->named_ports[(*at)++];
        if ((bool)port->udp != name->udp || (*name->port && strcmp(port->name, name->port) != 0)) continue;
        if (!name->app_zone) *at = copy->n_named_ports;
        return port->number;
    }
    return 0;
}

/* Takes the copies that the name means, in random order. */
static void copies_take(struct answer *a, const Conclave__Link__Endpoints *endpoints, struct rng *rng) {
    for (size_t i = 0; i < endpoints->n_copies && i < COPIES_MAX; i++) {
        const Conclave__Link__Endpoint *copy = endpoints->copies[i];
        if (copy->address.len != 4 && copy->address.len != 16) continue;
        if (a->name.kind == DOMAIN_PORT && !port_next(copy, &a->name, &(size_t){0})) continue;
        size_t at = rng_below(rng, a->count + 1);
        a->copies[a->count++] = a->copies[at];
        a->copies[at] = copy;
    }
}

static bool first_of_machine(const struct answer *a, size_t i) {
    const ProtobufCBinaryData own = a->copies[i]->address;
    for (size_t k = 0; k < i; k++)
        if (a->copies[k]->address.len == own.len && !memcmp(a->copies[k]->address.data, own.data, own.len))
            return false;
    return true;
}

static void address_add(const struct answer *a, enum dns_section section, size_t name_at, ProtobufCBinaryData address) {
    const struct dns_record record = {name_at, address.len == 4 ? DNS_A : DNS_AAAA, a->ttl_s, address.data,
                                      address.len};
    if (section != DNS_ANSWER || wanted(a, record.type)) (void)dns_reply_add(a->reply, section, record);
}

static void machines_add(const struct answer *a) {
    for (size_t i = 0; i < a->count; i++)
        if (first_of_machine(a, i)) address_add(a, DNS_ANSWER, DNS_HEADER_BYTES, a->copies[i]->address);
}

static void ports_add(const struct answer *a) {
    size_t data_at[COPIES_MAX] = {0};
    for (size_t i = 0; i < a->count; i++) {
        uint8_t data[SRV_HEAD_BYTES + DNS_NAME_MAX] = {0, 0, 0, 1}; /* priority 0, weight 1 */
        size_t len = SRV_HEAD_BYTES + target_write(a->copies[i]->address, a->name.service, data + SRV_HEAD_BYTES),
               at = 0;
        for (uint32_t port; (port = port_next(a->copies[i], &a->name, &at));) {
            (void)dns_store16(data + 4, port);
            size_t added = dns_reply_add(a->reply, DNS_ANSWER,
                                         (struct dns_record){DNS_HEADER_BYTES, DNS_SRV, a->ttl_s, data, len});
            if (!added) return;
            if (!data_at[i]) data_at[i] = added;
        }
    }
    for (size_t i = 0; i < a->count; i++)
        if (first_of_machine(a, i)) address_add(a, DNS_ADDITIONAL, data_at[i] + SRV_HEAD_BYTES, a->copies[i]->address);
}

/* The SOA record tells caches how long they may keep an empty answer (RFC 2308). */
static void soa_add(const struct answer *a, enum dns_section section) {
    static const uint16_t numbers[] = {1, 3600, 600, 7200,
                                       NEGATIVE_TTL_S}; /* serial, refresh, retry, expire, minimum */
    uint8_t data[DNS_NAME_MAX];
    size_t apex_len = dns_name_write(a->name.app_zone ? a->name.app_zone : DOMAIN_NAME, data);
    uint8_t *at = data + apex_len + dns_name_write("nobody.invalid", data + apex_len);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        at = dns_store16(dns_store16(at, 0), numbers[i]);
    size_t apex_at = DNS_HEADER_BYTES + a->reply->query->name_len - apex_len;
    (void)dns_reply_add(a->reply, section,
                        (struct dns_record){apex_at, DNS_SOA, NEGATIVE_TTL_S, data, (size_t)(at - data)});
}

void domain_reply(const struct dns_query *query, const Conclave__Link__Endpoints *endpoints, uint32_t ttl_s,
                  struct rng *rng, struct dns_reply *ret) {
    struct answer a = {.reply = ret, .ttl_s = ttl_s};
    domain_name_read(query, &a.name);
    enum domain_kind kind = endpoints && !endpoints->exists ? DOMAIN_NOTHING : a.name.kind;
    if (endpoints) copies_take(&a, endpoints, rng);
    dns_reply_begin(ret, query, kind == DOMAIN_NOTHING ? DNS_NXDOMAIN : DNS_NOERROR);
    size_t empty = ret->len;
    if (kind == DOMAIN_SERVICE) machines_add(&a);
    if (kind == DOMAIN_PORT && wanted(&a, DNS_SRV)) ports_add(&a);
    if (kind == DOMAIN_ADDRESS)
        address_add(&a, DNS_ANSWER, DNS_HEADER_BYTES, (ProtobufCBinaryData){a.name.address_len, a.name.address});
    if (ret->len == empty) soa_add(&a, kind == DOMAIN_APEX && wanted(&a, DNS_SOA) ? DNS_ANSWER : DNS_AUTHORITY);
    dns_reply_end(ret);
}
