/* SPDX-License-Identifier: Apache-2.0
 * Takes DNS queries by UDP and TCP, and sends the replies. A connection has one query under way at a time.
 * When all connections are taken, a new one replaces the one that has been idle longest. */
#ifndef CONCLAVE_AGENT_DNS_LISTENER_H
#define CONCLAVE_AGENT_DNS_LISTENER_H

#include <uv.h>

#include "base/queue.h"
#include "agent/dns/message.h"
#include "net/address.h"

struct dns_request {
    struct dns_query query; /* without a fault */
    bool local;             /* it comes from loopback, or from the listener's own address */
    uint64_t begun_ms;
    uint64_t tenant;      /* identifies whose share of the forwarder it uses; 0: requests are not told apart */
    struct queue on_list; /* for whoever keeps it waiting; a reply takes it off */
    struct sockaddr_storage from;
    /* private */
    struct dns_listener *listener;
    struct dns_client *client; /* NULL: it came by UDP */
};

struct dns_listener {
    /* set by the caller */
    struct address address;
    bool absent; /* The host need not have that IPv4 address yet. */
    unsigned clients_max;
    void (*on_request)(void *ctx, struct dns_request *request); /* must reply, now or later */
    void *ctx;
    /* read-only */
    int udp_fd, tcp_fd;
    /* private */
    uv_poll_t udp, tcp;
    uv_timer_t pause;
    struct queue idle; /* clients without a request */
    unsigned clients;
};

int dns_listener_open(struct dns_listener *listener, uv_loop_t *loop, struct err *err);
/* The same with sockets that are already bound to the address. The listener owns them afterwards. */
void dns_listener_adopt(struct dns_listener *listener, uv_loop_t *loop, int udp_fd, int tcp_fd);
/* Every request must have its reply by now. The struct must stay until the loop has turned. */
void dns_listener_close(struct dns_listener *listener);

/* Each of the two frees the request. */
void dns_request_reply(struct dns_request *request, const uint8_t *data, size_t len);
void dns_request_fail(struct dns_request *request, enum dns_code code);

#endif
