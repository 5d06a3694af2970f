/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/gateways.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/names.h"
#include "agent/task/tenancy.h"
#include "base/log.h"
#include "agent/dns/forwarder.h"

#define TTL_S             1 /* A copy that leaves must be forgotten within its time of x-drain. */
#define FORWARDS_MIN      32
#define FORWARDS_MAX      256
#define FILES_PER_FORWARD 64 /* of the open file limit */
#define SPARE_CLIENTS     8  /* Queries that wait for a slow server cannot occupy all connections. */

_Static_assert(COPY_SERVERS_MAX <= RESOLV_SERVERS_MAX, "the forwarder takes all servers of a copy");

struct gateway {
    struct queue on_list;
    const struct topology *topology;
    const struct masters_source *masters;
    uint32_t address;
    bool listens;
    struct dns_listener listener;
    struct dns_forwarder forwarder;
    uv_timer_t witness; /* is closed with the other handles, to learn when the loop is done with them */
    bool released;
};

static const struct local_copy *asker_of(const struct topology *p, const struct dns_request *request) {
    struct sockaddr_in from;
    memcpy(&from, &request->from, sizeof from);
    return from.sin_family == AF_INET ? topology_copy_at(p, ntohl(from.sin_addr.s_addr)) : NULL;
}

/* Each of these two returns false if the name is none of the asker's networks. */
static bool addresses_answer(const struct topology *p, const struct local_copy *asker, struct dns_request *request) {
    const struct dns_query *query = &request->query;
    uint32_t addresses[NETVIEW_COPIES_MAX];
    size_t count = 0;
    struct dns_reply reply;
    if (!names_resolve(p, asker->attachment, query->text, addresses, &count)) return false;
    dns_reply_begin(&reply, query, DNS_NOERROR);
    for (size_t i = 0; i < count && (query->type == DNS_A || query->type == DNS_ANY); i++) {
        const uint32_t address = htonl(addresses[(i + query->id) % count]); /* Clients take the first. */
        (void)dns_reply_add(&reply, DNS_ANSWER,
                            (struct dns_record){DNS_HEADER_BYTES, DNS_A, TTL_S, &address, sizeof address});
    }
    dns_reply_end(&reply);
    dns_request_reply(request, reply.data, reply.len);
    return true;
}

static bool labels_fit(const char *name) {
    for (size_t len; (len = strcspn(name, ".")) > 0 && len <= DNS_LABEL_MAX; name += len + 1)
        if (!name[len]) return true;
    return false;
}

/* No other server knows an address of our blocks, and a server that logs its clients would wait for one. */
static bool reverse_answer(const struct topology *p, const struct local_copy *asker, struct dns_request *request) {
    const struct dns_query *query = &request->query;
    char name[NAMES_BYTES];
    uint8_t labels[DNS_NAME_MAX];
    uint32_t address;
    struct dns_reply reply;
    if (!dns_reverse_read(query->text, &address)) return false;
    bool known = names_reverse(p, asker->attachment, address, name) && labels_fit(name);
    if (!known && !topology_peer(p, address)) return false;
    dns_reply_begin(&reply, query, known ? DNS_NOERROR : DNS_NXDOMAIN);
    if (known && (query->type == DNS_PTR || query->type == DNS_ANY))
        (void)dns_reply_add(
            &reply, DNS_ANSWER,
            (struct dns_record){DNS_HEADER_BYTES, DNS_PTR, TTL_S, labels, dns_name_write(name, labels)});
    dns_reply_end(&reply);
    dns_request_reply(request, reply.data, reply.len);
    return true;
}

/* The agent's loopback is not the copy's, and no rule keeps the agent from the copies of other networks. */
static bool may_ask(const struct topology *p, uint32_t server) {
    return server >> 24 != 0 && server >> 24 < 224 && !ipv4_is_loopback(server) && !topology_peer(p, server) &&
           !ipv4_range_has(p->settings.service_pool, server);
}

/* The copies of a role have one share of the forwarder. A network is named NAME@ROLE. */
static uint64_t tenant_of(const struct local_copy *asker) {
    const char *at = asker->attachment->n_networks ? strchr(asker->attachment->networks[0], '@') : NULL;
    return tenancy_of_role(at ? at + 1 : NULL);
}

/* A refusal makes the copy's resolver go on to the next server of its resolv.conf, if it has one (gateways_suffice). */
static void forward(struct gateway *gateway, const struct local_copy *asker, struct dns_request *request) {
    struct resolv_servers own = {0};
    request->tenant = tenant_of(asker);
    for (; own.count < asker->server_count && may_ask(gateway->topology, asker->servers[own.count]); own.count++)
        (void)snprintf(own.hosts[own.count], IPV4_TEXT_BYTES, IPV4_FORMAT, IPV4_PARTS(asker->servers[own.count]));
    if (asker->attachment->isolated || (asker->server_count && !own.count))
        dns_request_fail(request, DNS_REFUSED);
    else if (own.count)
        dns_forward_to(&gateway->forwarder, request, &own);
    else
        dns_forward(&gateway->forwarder, request);
}

static void on_request(void *ctx, struct dns_request *request) {
    struct gateway *gateway = ctx;
    const struct topology *p = gateway->topology;
    const struct local_copy *asker = asker_of(p, request);
    if (!asker)
        dns_request_fail(request, DNS_REFUSED);
    else if (masters_name_is_asked(request) && !asker->attachment->isolated)
        masters_name_answer(gateway->masters, request);
    else if (request->query.class_code != DNS_CLASS_IN ||
             !(reverse_answer(p, asker, request) || addresses_answer(p, asker, request)))
        forward(gateway, asker, request);
}

/* A copy has no other server to fall back on, so the limit must allow for bursts. */
static unsigned forwards_max(void) {
    long share = sysconf(_SC_OPEN_MAX) / FILES_PER_FORWARD;
    if (share < FORWARDS_MIN) return FORWARDS_MIN;
    return share < FORWARDS_MAX ? (unsigned)share : FORWARDS_MAX;
}

static bool sockets_inherit(const struct gateways *g, struct gateway *gateway) {
    for (size_t i = 0; g->inherited && i + 1 < g->inherited->count; i += 2) {
        const int *pair = &g->inherited->fds[i];
        struct sockaddr_in at = {0};
        socklen_t size = sizeof at;
        if (getsockname(pair[0], (struct sockaddr *)&at, &size) != 0 || ntohl(at.sin_addr.s_addr) != gateway->address)
            continue;
        int udp_fd = fcntl(pair[0], F_DUPFD_CLOEXEC, 0);
        int tcp_fd = udp_fd < 0 ? -1 : fcntl(pair[1], F_DUPFD_CLOEXEC, 0);
        if (tcp_fd >= 0) {
            dns_listener_adopt(&gateway->listener, g->loop, udp_fd, tcp_fd);
            return true;
        }
        if (udp_fd >= 0) (void)close(udp_fd);
    }
    return false;
}

static void gateway_listen(const struct gateways *g, struct gateway *gateway, struct err *err) {
    gateway->listens = sockets_inherit(g, gateway) || dns_listener_open(&gateway->listener, g->loop, err) == 0;
    if (gateway->listens)
        dns_forwarder_init(&gateway->forwarder, g->loop, gateway->listener.address.host, g->upstream, forwards_max());
}

static void gateway_open(struct gateways *g, uint32_t address) {
    struct gateway *made = calloc(1, sizeof *made);
    struct err err = {0};
    if (!made) return;
    made->address = address;
    made->topology = g->topology;
    made->masters = &g->masters;
    made->listener = (struct dns_listener){.address.port = DNS_PORT,
                                           .absent = true,
                                           .clients_max = forwards_max() + SPARE_CLIENTS,
                                           .on_request = on_request,
                                           .ctx = made};
    (void)snprintf(made->listener.address.host, IPV4_TEXT_BYTES, IPV4_FORMAT, IPV4_PARTS(address));
    gateway_listen(g, made, &err);
    if (!made->listens)
        log_event(LOG_WARN, "dns_off",
                  "address=" IPV4_FORMAT " %s; stack services can only resolve names from /etc/hosts",
                  IPV4_PARTS(address), err.text);
    queue_push(&g->open, &made->on_list);
}

static const struct gateway *gateway_at(const struct gateways *g, uint32_t address) {
    for (const struct queue *q = g->open.next; q != &g->open; q = q->next)
        if (QUEUE_ENTRY(q, struct gateway, on_list)->address == address) return QUEUE_ENTRY(q, struct gateway, on_list);
    return NULL;
}

void gateways_sockets(const struct gateways *g, size_t max, struct fd_list *ret) {
    ret->count = 0;
    for (const struct queue *q = g->open.next; q != &g->open && ret->count + 2 <= max; q = q->next) {
        const struct gateway *gateway = QUEUE_ENTRY(q, struct gateway, on_list);
        if (!gateway->listens) continue;
        ret->fds[ret->count++] = gateway->listener.udp_fd;
        ret->fds[ret->count++] = gateway->listener.tcp_fd;
    }
}

/* The gateway cannot tell a guest's queries from those of the copy whose network it shares. */
bool gateways_suffice(const struct gateways *g, const struct local_copy *copy) {
    const struct gateway *gateway = gateway_at(g, gateway_of(copy->attachment->address));
    const struct local_copy *asker = topology_copy_at(g->topology, copy->attachment->address);
    if (!gateway || !gateway->listens || !asker || (asker != copy && copy->server_count)) return false;
    for (size_t i = 0; i < asker->server_count; i++)
        if (asker->attachment->isolated || !may_ask(g->topology, asker->servers[i])) return false;
    return true;
}

static void on_released(uv_handle_t *witness) {
    ((struct gateway *)witness->data)->released = true;
}

static void gateway_close(struct gateways *g, struct gateway *gateway) {
    if (gateway->listens) dns_forwarder_close(&gateway->forwarder);
    if (gateway->listens) dns_listener_close(&gateway->listener);
    (void)uv_timer_init(g->loop, &gateway->witness);
    gateway->witness.data = gateway;
    uv_close((uv_handle_t *)&gateway->witness, on_released);
    queue_remove(&gateway->on_list);
    queue_push(&g->closed, &gateway->on_list);
}

void gateways_follow(struct gateways *g, bool wanted) {
    const struct topology *p = g->topology;
    for (struct queue *q = g->open.next, *next; q != &g->open; q = next) {
        struct gateway *gateway = QUEUE_ENTRY(q, struct gateway, on_list);
        const struct peer_block *block = wanted ? topology_peer(p, gateway->address) : NULL;
        next = q->next;
        if (!block || block->host != p->host) gateway_close(g, gateway);
    }
    for (size_t i = 0; wanted && i < p->peer_count; i++)
        if (p->peers[i].host == p->host && !gateway_at(g, gateway_of(p->peers[i].block)))
            gateway_open(g, gateway_of(p->peers[i].block));
}

void gateways_reap(struct gateways *g) {
    for (struct queue *q = g->closed.next, *next; q != &g->closed; q = next) {
        struct gateway *gateway = QUEUE_ENTRY(q, struct gateway, on_list);
        next = q->next;
        if (!gateway->released) continue;
        queue_remove(q);
        free(gateway);
    }
}

void gateways_init(struct gateways *g, uv_loop_t *loop, const struct topology *topology, const char *upstream,
                   struct masters_source masters) {
    *g = (struct gateways){.loop = loop, .topology = topology, .upstream = upstream, .masters = masters};
    queue_init(&g->open);
    queue_init(&g->closed);
}
