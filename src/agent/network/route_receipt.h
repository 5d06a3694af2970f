/* SPDX-License-Identifier: Apache-2.0
 * Answers the leader's query whether this machine has applied its views (conclave/route_link.proto). A written file
 * proves nothing about a proxy that is short of CPU, so each local copy of the proxy is asked what it has loaded.
 *
 *   idle -> (a query) awaits the rules and the proxy's file -> awaits each proxy -> (the receipt) idle */
#ifndef CONCLAVE_AGENT_NETWORK_ROUTE_RECEIPT_H
#define CONCLAVE_AGENT_NETWORK_ROUTE_RECEIPT_H

#include "agent/network/fabric.h"
#include "net/probe.h"

struct route_receipt { /* private */
    enum { RECEIPT_IDLE, RECEIPT_AWAITS_RULES, RECEIPT_AWAITS_PROXIES } phase;
    uint64_t mark;
    uint32_t passed, probed; /* Proxies are asked in the order of their addresses. */
    struct probe *probe;     /* NULL: none is under way */
    uv_timer_t retry;
};

/* Returns the port on which a copy of the proxy serves its health check, or 0. */
uint16_t proxy_check_port(const struct launch_task *proxy);

void route_receipt_open(struct fabric *f);
void route_receipt_close(struct fabric *f);
/* Forgets the query of an earlier leader, and tells the new one that this agent answers queries. */
void route_receipt_welcome(struct fabric *f);
int route_receipt_query_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err);
/* Call it whenever the packet rules follow the topology, after proxy_writer_follow. */
void route_receipt_follow(struct fabric *f);

#endif
