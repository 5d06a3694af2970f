/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/survey.h"

#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/ipv4.h"
#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "cli/client/master_routes.h"
#include "cli/cluster/status.h"
#include "cli/service/client.h"
#include "net/address.h"
#include "services/spec/authority.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/spec_networks.h"

#define ANSWER_MS         3000
#define SITES_MS          30000 /* for all sites together */
#define SILENT_AGENTS_MAX 3     /* After that many, the agents are probably behind a firewall, and no more are asked. */

static void metrics_ask(struct surveyed *node, const char *master, const char *path, struct arena *arena) {
    const struct request request = {.method = "GET", .path = path, .timeout_ms = ANSWER_MS};
    struct answer answer;
    node->asked_wall_ms = clock_wall_ms();
    int rc = client_request(master, &request, &answer);
    node->answered_wall_ms = clock_wall_ms();
    if (rc == 0 && (answer.status != 200 || answer.body.len == 0))
        rc = err_set(&answer.err, ERR_IO, "status %d: %.*s", answer.status, (int)answer.body.len,
                     answer.body.len ? (char *)answer.body.data : "");
    if (rc == 0)
        node->metrics = arena_strndup(arena, (const char *)answer.body.data, answer.body.len);
    else
        node->why = arena_strndup(arena, answer.err.text, strlen(answer.err.text));
    if (!node->metrics && !node->why) node->why = "the response is too large";
    answer_done(&answer);
}

static bool port_accepts(const char *host_port) {
    const struct timeval limit = {.tv_sec = ANSWER_MS / 1000}; /* connect obeys SO_SNDTIMEO */
    struct addrinfo *found;
    struct address address;
    char port[8];
    bool accepts = false;
    if (address_parse(host_port, 0, 0, &address, NULL)) return false;
    (void)snprintf(port, sizeof port, "%u", address.port);
    if (getaddrinfo(address.host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found)) return false;
    for (const struct addrinfo *one = found; one && !accepts; one = one->ai_next) {
        int fd = socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd < 0) continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
        accepts = connect(fd, one->ai_addr, one->ai_addrlen) == 0;
        (void)close(fd);
    }
    freeaddrinfo(found);
    return accepts;
}

static void masters_ask(struct survey *s) {
    for (size_t i = 0; i < s->status->n_members && s->count < MASTERS_MAX; i++) {
        struct surveyed *node = &s->nodes[s->count++];
        node->member = s->status->members[i];
        node->http = node->member->http;
        (void)snprintf(node->name, sizeof node->name, "master %" PRIu64, node->member->id);
        if (node->http)
            metrics_ask(node, node->http, "/metrics", &s->arena);
        else
            node->why = "no HTTP address is available";
        if (!node->metrics) continue;
        api_read_from(node->http, API(get_status, &node->status), ANSWER_MS, &s->arena);
        node->indirect = master_is_indirect(node->http) && endpoint_has_failed(endpoint_find(node->http));
        node->link_closed = !node->indirect && node->member->link && !port_accepts(node->member->link);
    }
    s->masters = s->count;
}

static void agents_ask(struct survey *s, size_t most) {
    unsigned silent = 0;
    if (!s->status->leader || !s->status->leader->http) return;
    api_read_from(s->status->leader->http, API(list_agents, &s->agents, .limit = 100000), ANSWER_MS, &s->arena);
    for (size_t i = 0; s->agents && i < s->agents->n_agents; i++) {
        const Conclave__Admin__Agent *agent = s->agents->agents[i];
        if (s->count - s->masters == most || silent == SILENT_AGENTS_MAX) return;
        if (!agent->connected) continue;
        struct surveyed *node = &s->nodes[s->count++];
        node->http = agent->http;
        (void)snprintf(node->name, sizeof node->name, "agent %.80s", agent->hostname);
        char path[300];
        (void)snprintf(path, sizeof path, "/metrics?agent=%.255s", agent->id);
        metrics_ask(node, s->status->leader->http, path, &s->arena);
        silent += !node->metrics;
    }
}

static void work_ask(struct survey *s) {
    const char *leader = s->agents ? s->status->leader->http : NULL;
    if (!leader) return;
    api_read_from(leader, API(get_config, &s->config), ANSWER_MS, &s->arena);
    api_read_from(leader, API(list_stacks, &s->stacks, .limit = 10000), ANSWER_MS, &s->arena);
    api_read_from(leader, API(get_backup_status, &s->backups, .has_limit = true), ANSWER_MS, &s->arena);
}

struct entrance { /* where the proxy accepts HTTP or HTTPS */
    const char *scheme;
    uint16_t port;
    const char *proxy, *address; /* NULL: not found */
    bool is_standard;            /* It is published at `port`, and not only mapped to it. */
};

enum { SCHEME_HTTP, SCHEME_HTTPS, SCHEMES };

struct proxy {
    struct proxy *next;
    const char *role;
    const Conclave__Services__Spec *spec;
    struct entrance entrances[SCHEMES];
};

static const struct entrance no_entrances[SCHEMES] = {{.scheme = "http://", .port = 80},
                                                      {.scheme = "https://", .port = 443}};

/* A port that is bound to one address is tried only if that is the machine's own, because a file may name any. */
static void entrance_offer(struct survey *s, const CopyRow *copy, struct public_port port, struct entrance *e) {
    char address[300];
    uint32_t own = 0;
    if (port.udp || e->is_standard || (port.port != e->port && (port.inside != e->port || e->proxy))) return;
    if (port.address && (!ipv4_parse(copy->address, strlen(copy->address), &own) || own != port.address)) return;
    bool brackets = strchr(copy->address, ':') && *copy->address != '[';
    (void)snprintf(address, sizeof address, brackets ? "[%.255s]:%u" : "%.255s:%u", copy->address, port.port);
    e->proxy = copy->service;
    e->address = arena_strndup(&s->arena, address, strlen(address));
    e->is_standard = port.port == e->port;
}

/* Returns NULL unless the service has a ready copy that looks like a proxy. */
static struct proxy *proxy_ask(struct survey *s, const ServiceRow *row) {
    const ServiceView *view = NULL;
    struct proxy *proxy = NULL;
    bool likely = strstr(row->name, "traefik") || (row->image && strstr(row->image, "traefik"));
    if (!row->ready || (!row->n_public_ports && !likely)) return NULL;
    api_read_from(s->status->leader->http, API(get_service, &view, .name = row->name), ANSWER_MS, &s->arena);
    for (size_t i = 0; view && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        const VersionRow *version = service_version(view, copy->version);
        if (!copy->ready || copy->silent || !copy->address || !version || !spec_runs_proxy(version->stored)) continue;
        const Conclave__Services__Spec *spec = version->stored;
        if (!proxy) {
            proxy = arena_alloc(&s->arena, sizeof *proxy);
            if (!proxy) return NULL;
            *proxy = (struct proxy){.role = row->role, .spec = spec};
            memcpy(proxy->entrances, no_entrances, sizeof no_entrances);
        }
        for (struct entrance *e = proxy->entrances; e < proxy->entrances + SCHEMES; e++) {
            for (size_t k = 0; k < spec_public_port_count(spec); k++)
                entrance_offer(s, copy, spec_public_port(spec, k), e);
            if (spec->network_mode && !strcmp(spec->network_mode, "host"))
                entrance_offer(s, copy, (struct public_port){.port = e->port}, e);
        }
    }
    return proxy;
}

/* The search ends at a proxy that has both standard ports for all roles. */
static const struct proxy *proxies_ask(struct survey *s, const ServiceView *all, uint64_t deadline_ms) {
    struct proxy *first = NULL, **end = &first;
    for (size_t i = 0; i < all->n_services && clock_mono_ms() < deadline_ms; i++) {
        struct proxy *proxy = proxy_ask(s, all->services[i]);
        if (!proxy) continue;
        *end = proxy;
        end = &proxy->next;
        bool has_both = proxy->entrances[SCHEME_HTTP].is_standard && proxy->entrances[SCHEME_HTTPS].is_standard;
        if (has_both && spec_is_privileged(proxy->spec)) break;
    }
    return first;
}

/* A proxy that is published at the standard port takes precedence over one that only listens on it. */
static const struct entrance *entrance_find(const struct proxy *proxies, const char *role, unsigned scheme) {
    const struct entrance *found = &no_entrances[scheme];
    for (const struct proxy *p = proxies; p && !found->is_standard; p = p->next) {
        const struct entrance *e = &p->entrances[scheme];
        if (e->address && (e->is_standard || !found->address) && proxy_serves_role(p->spec, p->role, role)) found = e;
    }
    return found;
}

/* The proxy sends a redirect to HTTPS by itself, so only the redirect's target shows whether the site works. */
static void site_ask(struct survey *s, const ServiceRow *row, const char *url, const struct entrance *entrance,
                     const struct entrance *https) {
    struct site_response response = site_probe(url, entrance->address);
    char *secure = response.redirects_to_https && https->address ? arena_alloc(&s->arena, strlen(url) + 2) : NULL;
    if (secure) {
        (void)snprintf(secure, strlen(url) + 2, "%s%s", https->scheme, url + strlen(entrance->scheme));
        url = secure;
        entrance = https;
        response = site_probe(url, entrance->address);
    }
    s->sites[s->site_count++] = (struct surveyed_site){row, url, entrance->proxy, entrance->address, response};
}

static void sites_ask(struct survey *s) {
    const ServiceView *all = NULL;
    api_read_from(s->status->leader->http, API(list_services, &all, .limit = SERVICE_ROWS_MAX), ANSWER_MS, &s->arena);
    uint64_t deadline_ms = clock_mono_ms() + SITES_MS;
    size_t urls = 0;
    for (size_t i = 0; all && i < all->n_services; i++)
        urls += all->services[i]->n_urls;
    if (urls == 0) return;
    const struct proxy *proxies = proxies_ask(s, all, deadline_ms);
    for (size_t i = 0; i < all->n_services; i++) {
        const ServiceRow *row = all->services[i];
        for (size_t k = 0; k < row->n_urls && row->count && !row->stopped; k++) {
            const char *url = row->urls[k];
            const struct entrance *https = entrance_find(proxies, row->role, SCHEME_HTTPS), *e = https;
            if (strncmp(url, "https", strlen("https")) != 0) e = entrance_find(proxies, row->role, SCHEME_HTTP);
            if (!e->address || strncmp(url, e->scheme, strlen(e->scheme)) != 0)
                s->sites_without_proxy++;
            else if (s->site_count == SURVEY_SITES_MAX || clock_mono_ms() >= deadline_ms)
                s->sites_left_out++;
            else
                site_ask(s, row, url, e, https);
        }
    }
}

/* Without the right to view the whole cluster, every host would look unreachable. */
static bool right_missing(const struct options *o, struct err *err) {
    return api_read(o, API(list_members, NULL), ANSWER_MS, NULL, err) == ERR_FORBIDDEN;
}

static int survey_begin(const struct options *o, struct survey *ret, struct err *err) {
    memset(ret, 0, sizeof *ret);
    arena_init(&ret->arena, CLIENT_ANSWER_MAX);
    ret->status = status_gather(o, ANSWER_MS, &ret->arena, err);
    if (!ret->status) return err->code ? err->code : ERR_NO_QUORUM;
    if (*connection_get()->token && right_missing(o, err)) return ERR_FORBIDDEN;
    return 0;
}

int survey_sites(const struct options *o, struct survey *ret, struct err *err) {
    int rc = survey_begin(o, ret, err);
    if (rc) return rc;
    if (!ret->status->leader || !ret->status->leader->http)
        return err_set(err, ERR_NO_QUORUM, "the cluster has no leader; see conclave status");
    sites_ask(ret);
    return 0;
}

int survey_take(const struct options *o, size_t agents_max, struct survey *ret, struct err *err) {
    int rc = survey_begin(o, ret, err);
    if (rc) return rc;
    masters_ask(ret);
    agents_ask(ret, agents_max < SURVEY_AGENTS_MAX ? agents_max : SURVEY_AGENTS_MAX);
    work_ask(ret);
    if (agents_max == SURVEY_AGENTS_MAX && ret->stacks && ret->stacks->n_stacks) sites_ask(ret);
    return 0;
}

void survey_done(struct survey *s) {
    arena_done(&s->arena);
}
