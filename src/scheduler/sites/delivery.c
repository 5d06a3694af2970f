/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/delivery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/files/whole_file.h"
#include "net/address.h"
#include "scheduler/agents/proxy_receipts.h"
#include "scheduler/sites/probes.h"
#include "scheduler/sites/sealed_values.h"
#include "scheduler/state/networks.h"
#include "services/spec/authority.h"
#include "wire/json_write.h"

#define CERTIFICATES_PER_TICK 250
#define BYTES_PER_TICK        (2 << 20)
#define OUTDATED_HOSTS_TEXT   "the proxy may still serve an earlier certificate on "
#define HOST_NAMES_BYTES      100

/* The limit protects the masters, which the internet reaches through this router. */
#define CHALLENGE_ROUTE                                                                                                \
    "\"http\":{\"routers\":{\"conclave-acme\":{\"entryPoints\":[\"web\",\"websecure\"],"                               \
    "\"rule\":\"Method(`GET`) && PathRegexp(`^" ACME_CHALLENGE_PATH "/[A-Za-z0-9_-]+$`)\","                            \
    "\"priority\":\"4611686018427387904\",\"middlewares\":[\"conclave-acme\"],\"service\":\"conclave-acme\"}},"        \
    "\"middlewares\":{\"conclave-acme\":{\"inFlightReq\":{\"amount\":\"200\","                                         \
    "\"sourceCriterion\":{\"ipStrategy\":{\"depth\":\"0\"}}}}},"                                                       \
    "\"services\":{\"conclave-acme\":{\"loadBalancer\":{\"passHostHeader\":\"false\","                                 \
    "\"serversTransport\":\"conclave-acme\",\"servers\":[{\"url\":\"%s://masters.conclave.internal:%u\"}]}}},"         \
    "\"serversTransports\":{\"conclave-acme\":{\"forwardingTimeouts\":{\"dialTimeout\":\"2s\","                        \
    "\"responseHeaderTimeout\":\"5s\",\"idleConnTimeout\":\"1s\"}"

static void text_discard(struct buf *text) {
    if (text->len) explicit_bzero(text->data, text->len);
    buf_done(text);
    buf_init(text, PROXY_FILE_BYTES_MAX);
}

void site_delivery_set_routes(struct site_delivery *d, const uint8_t *routes, size_t len) {
    struct proxy_part *part = &d->parts[PROXY_FILE_ROUTES];
    buf_done(&part->text);
    buf_init(&part->text, PROXY_FILE_BYTES_MAX);
    if (len) (void)buf_append(&part->text, routes, len);
    if (len && d->is_touched) (void)buf_append_byte(&part->text, '\n');
    part->digest = len && !part->text.failed ? proxy_file_digest(&part->text) : 0;
}

void site_delivery_touch_routes(struct site_delivery *d) {
    struct proxy_part *part = &d->parts[PROXY_FILE_ROUTES];
    struct buf routes = part->text;
    const size_t len = part->digest ? routes.len - d->is_touched : 0;
    d->is_touched = !d->is_touched;
    buf_init(&part->text, PROXY_FILE_BYTES_MAX);
    site_delivery_set_routes(d, routes.data, len);
    buf_done(&routes);
}

/* ---- the certificates ---- */

/* Keeps the previous text if the file cannot be read now. */
static void ca_reload(struct site_delivery *d, const char *path) {
    char *text = path ? malloc(TLS_FILE_BYTES_MAX) : NULL;
    if (text && whole_file_read(path, text, TLS_FILE_BYTES_MAX, NULL) == 0) {
        free(d->ca);
        d->ca = text;
        for (char *at = text; (at = strchr(at, '{'));) /* in a comment, which Traefik would take for a template */
            *at = ' ';
    } else {
        free(text);
    }
}

void site_delivery_follow(struct site_delivery *d, const struct site_context *c) {
    uint64_t sum = c->delivery;
    if (c->delivery == PROXY_GETS_CERTIFICATES) {
        ca_reload(d, c->lead->config->tls.ca);
        if (d->ca) sum += hash64_of(d->ca, strlen(d->ca));
        for (uint64_t number = 0; (number = bits_next(&c->table.served, number));) {
            const struct certificate *r = state_certificate_numbered(c->lead->state, number);
            sum += hash64_of(r->sealed.data, r->sealed.len);
        }
        for (uint64_t number = 0; (number = bits_next(&c->table.kept, number));)
            sum += hash64_of(&number, sizeof number);
    }
    /* The proxies keep what they have, because a file without some certificates would break working sites. */
    d->wanted = c->awaits_keys ? 0 : sum << 1 | 1;
}

static void assembly_begin(struct site_delivery *d, const struct site_context *c) {
    struct address own = {0};
    text_discard(&d->next);
    d->next_fingerprint = d->wanted;
    d->next_number = d->next_count = 0;
    (void)buf_append_byte(&d->next, '{');
    if (c->delivery != PROXY_GETS_CERTIFICATES) return;
    (void)address_parse(c->lead->config->http_advertise, 0, 0, &own, NULL);
    (void)buf_printf(&d->next, CHALLENGE_ROUTE, d->ca ? "https" : "http", (unsigned)own.port);
    if (d->ca) {
        (void)buf_append_str(&d->next, ",\"rootCAs\":[");
        (void)json_append_string(&d->next, d->ca, strlen(d->ca));
        (void)buf_append_byte(&d->next, ']');
    }
    (void)buf_append_str(&d->next, "}}}");
}

/* Several names can share a certificate, and Traefik 3.7.1 logs a repeated entry with its private key. So the name
 * precedes the PEM text, where it is ignored. */
static void certificate_append(struct site_delivery *d, const struct leader *lead, const struct certificate *r) {
    struct arena arena;
    arena_init(&arena, SITES_ARENA_BYTES);
    const ProtobufCBinaryData key =
        value_open(lead->keyring, (struct value_label){SEALED_SITE_KEY, r->name}, r->key_id, r->sealed, &arena);
    char *chain = arena_alloc(&arena, strlen(r->name) + 1 + r->chain.len);
    if (key.data && chain) {
        const char *end = mempcpy(stpcpy(stpcpy(chain, r->name), "\n"), r->chain.data, r->chain.len);
        (void)buf_printf(&d->next, "%s" PROXY_CERTIFICATE_BEGIN, d->next_count++ ? "," : PROXY_CERTIFICATES_BEGIN);
        (void)json_append_string(&d->next, chain, (size_t)(end - chain));
        (void)buf_append_str(&d->next, ",\"keyFile\":");
        (void)json_append_string(&d->next, (const char *)key.data, key.len);
        (void)buf_append_byte(&d->next, '}');
    }
    value_erase(key);
    arena_done(&arena);
}

/* Returns true when all certificates are there. If they change in the meantime, another assembly follows. */
static bool assembly_continue(struct site_delivery *d, const struct site_context *c) {
    for (size_t i = 0; i < CERTIFICATES_PER_TICK; i++) {
        d->next_number = c->delivery == PROXY_GETS_CERTIFICATES ? bits_next(&c->table.served, d->next_number) : 0;
        if (!d->next_number) return true;
        const struct certificate *r = state_certificate_numbered(c->lead->state, d->next_number);
        if (r) certificate_append(d, c->lead, r);
    }
    return false;
}

static void assembly_end(struct site_delivery *d, const struct site_context *c) {
    (void)buf_printf(&d->next, "%s" PROXY_DOCUMENT_END, d->next_count ? PROXY_CERTIFICATES_END : "");
    for (uint64_t number = 0; c->delivery == PROXY_GETS_CERTIFICATES && (number = bits_next(&c->table.kept, number));) {
        const struct certificate *r = state_certificate_numbered(c->lead->state, number);
        if (r) (void)buf_printf(&d->next, "%c%s", PROXY_FILE_MARK, r->name);
    }
}

static void certificates_assemble(struct site_delivery *d, const struct site_context *c) {
    struct proxy_part *part = &d->parts[PROXY_FILE_CERTIFICATES];
    if (!d->next_fingerprint && d->wanted && d->wanted != d->assembled) assembly_begin(d, c);
    if (!d->next_fingerprint || !assembly_continue(d, c)) return;
    assembly_end(d, c);
    if (!d->next.failed) {
        text_discard(&part->text);
        *part = (struct proxy_part){d->next, proxy_file_digest(&d->next)};
        buf_init(&d->next, PROXY_FILE_BYTES_MAX);
    }
    d->assembled = d->next_fingerprint == d->wanted ? d->wanted : 0;
    d->next_fingerprint = 0;
}

/* ---- sending ---- */

/* While the proxy changes its kind, the copies of the other kind keep the file that they have. */
static void copy_serve(const struct site_delivery *d, const struct site_context *c, uint64_t task, int64_t *budget) {
    const struct task *copy = state_task(c->lead->state, task);
    const struct version *version = copy ? copy_version(c->lead->state, copy) : NULL;
    if (version && spec_proxy_delivery(version->parsed) == c->delivery)
        agents_send_proxy_file(c->parts->agents, copy->agent, d->parts, budget);
}

void site_delivery_tick(struct site_delivery *d, const struct site_context *c) {
    const struct service *proxy = context_proxy(c);
    int64_t budget = BYTES_PER_TICK;
    if (!proxy || c->delivery == PROXY_POLLS) return;
    certificates_assemble(d, c);
    for (const struct slot *slot = NULL; (slot = service_slot_after(proxy, slot));) {
        copy_serve(d, c, slot->task, &budget);
        copy_serve(d, c, slot->old_task, &budget);
    }
}

/* ---- receipts ---- */

static void holder_add(const struct state *state, const struct task *copy, struct bits *holders) {
    const struct version *version = copy ? copy_version(state, copy) : NULL;
    if (version && spec_proxy_delivery(version->parsed) == PROXY_GETS_CERTIFICATES)
        (void)bits_add(holders, copy->agent);
}

/* A proxy outlives its agent, even after the masters have given up the copy. */
static bool may_have_kept_proxy(const struct state *state, const struct service *proxy, const struct agent *agent) {
    const char *hosts = spec_proxy_hosts(state_version(state, proxy->version)->parsed);
    return !agent_given_up(agent) && (agent->capabilities & CAPABILITY_SERVES_PROXY) &&
           (!hosts || proxy_hosts_include(hosts, agent->id, agent->capabilities & CAPABILITY_ON_MASTER_HOST));
}

static void outdated_find(const struct site_context *c, const struct service *proxy, uint64_t digest,
                          struct bits *ret) {
    const struct state *state = c->lead->state;
    struct bits holders = {0}, serving = {0};
    for (const struct slot *slot = NULL; (slot = service_slot_after(proxy, slot));) {
        holder_add(state, state_task(state, slot->task), &holders);
        holder_add(state, state_task(state, slot->old_task), &holders);
        holder_add(state, slot_endpoint(state, slot), &serving);
    }
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));) {
        const enum proxy_receipt receipt = agents_proxy_receipt(c->parts->agents, agent->number, digest);
        const bool holds = bits_has(&holders, agent->number);
        if ((receipt == RECEIPT_AWAITED && holds) ||
            (receipt == RECEIPT_NO_FILE_WANTED && bits_has(&serving, agent->number)) ||
            (receipt == RECEIPT_NO_LINK && (holds || may_have_kept_proxy(state, proxy, agent))))
            (void)bits_add(ret, agent->number);
    }
    bits_clear(&holders);
    bits_clear(&serving);
}

bool site_delivery_outdated_hosts(const struct site_delivery *d, const struct site_context *c, bool shows_names,
                                  char ret[OUTDATED_HOSTS_BYTES]) {
    const struct service *proxy = context_proxy(c);
    const bool is_ready = d->wanted && d->wanted == d->assembled;
    struct bits outdated = {0};
    char names[HOST_NAMES_BYTES] = "";
    size_t len = 0, unnamed = 0;
    if (!proxy || c->delivery != PROXY_GETS_CERTIFICATES) return false;
    outdated_find(c, proxy, is_ready ? d->parts[PROXY_FILE_CERTIFICATES].digest : 0, &outdated);
    for (uint64_t number = 0; (number = bits_next(&outdated, number));) {
        const char *name = state_agent(c->lead->state, (uint32_t)number)->hostname;
        if (shows_names && len + strlen(", ") + strlen(name) < sizeof names)
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%s", len ? ", " : "", name);
        else
            unnamed++;
    }
    bits_clear(&outdated);
    if (unnamed)
        (void)snprintf(ret, OUTDATED_HOSTS_BYTES, OUTDATED_HOSTS_TEXT "%s%s%u host%s", names, len ? " and " : "",
                       (unsigned)unnamed, unnamed == 1 ? "" : "s");
    else
        (void)snprintf(ret, OUTDATED_HOSTS_BYTES, OUTDATED_HOSTS_TEXT "%s", names);
    return len || unnamed;
}

void site_delivery_clear(struct site_delivery *d) {
    for (size_t i = 0; i < PROXY_FILE_PARTS; i++)
        text_discard(&d->parts[i].text);
    text_discard(&d->next);
    free(d->ca);
    *d = (struct site_delivery){0};
}
