/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/gateways.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/names.h"
#include "base/log.h"
#include "agent/dns/forwarder.h"

#define TTL_S        1 /* A copy that leaves must be forgotten within its time of x-drain. */
#define CLIENTS_MAX  8
#define FORWARDS_MAX 32

struct gateway {
    struct queue on_list;
    const struct topology *topology;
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

static void on_request(void *ctx, struct dns_request *request) {
    struct gateway *gateway = ctx;
    const struct topology *p = gateway->topology;
    const struct local_copy *asker = asker_of(p, request);
    const struct dns_query *query = &request->query;
    uint32_t addresses[NETVIEW_COPIES_MAX];
    size_t count = 0;
    if (!asker || query->class_code != DNS_CLASS_IN ||
        !names_resolve(p, asker->attachment, query->text, addresses, &count)) {
        if (asker && !asker->attachment->isolated)
            dns_forward(&gateway->forwarder, request);
        else
            dns_request_fail(request, DNS_REFUSED);
        return;
    }
    struct dns_reply reply;
    dns_reply_begin(&reply, query, DNS_NOERROR);
    for (size_t i = 0; i < count && (query->type == DNS_A || query->type == DNS_ANY); i++) {
        const uint32_t address = htonl(addresses[(i + query->id) % count]); /* Clients take the first. */
        (void)dns_reply_add(&reply, DNS_ANSWER,
                            (struct dns_record){DNS_HEADER_BYTES, DNS_A, TTL_S, &address, sizeof address});
    }
    dns_reply_end(&reply);
    dns_request_reply(request, reply.data, reply.len);
}

static void gateway_open(struct gateways *g, uint32_t address) {
    struct gateway *made = calloc(1, sizeof *made);
    struct err err = {0};
    if (!made) return;
    made->address = address;
    made->topology = g->topology;
    made->listener = (struct dns_listener){
        .address.port = DNS_PORT, .absent = true, .clients_max = CLIENTS_MAX, .on_request = on_request, .ctx = made};
    (void)snprintf(made->listener.address.host, IPV4_TEXT_BYTES, IPV4_FORMAT, IPV4_PARTS(address));
    made->listens = dns_listener_open(&made->listener, g->loop, &err) == 0;
    if (made->listens)
        dns_forwarder_init(&made->forwarder, g->loop, made->listener.address.host, g->upstream, FORWARDS_MAX);
    else
        log_event(LOG_WARN, "dns_off", "address=" IPV4_FORMAT " %s; copies of stacks find names only in /etc/hosts",
                  IPV4_PARTS(address), err.text);
    queue_push(&g->open, &made->on_list);
}

static bool is_open(const struct gateways *g, uint32_t address) {
    for (const struct queue *q = g->open.next; q != &g->open; q = q->next)
        if (QUEUE_ENTRY(q, struct gateway, on_list)->address == address) return true;
    return false;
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
        if (p->peers[i].host == p->host && !is_open(g, gateway_of(p->peers[i].block)))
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

void gateways_init(struct gateways *g, uv_loop_t *loop, const struct topology *topology, const char *upstream) {
    *g = (struct gateways){.loop = loop, .topology = topology, .upstream = upstream};
    queue_init(&g->open);
    queue_init(&g->closed);
}
