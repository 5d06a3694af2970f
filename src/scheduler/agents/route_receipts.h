/* SPDX-License-Identifier: Apache-2.0
 * Finds out whether the machines that route to a service have applied a change, so that a draining copy does not stop
 * while it still gets requests (planner/waits/drain_wait.h).
 *
 * A mark stands for all commands so far. The leader sends an agent its views, and then a query with the mark that they
 * include. The agent returns the mark when its packet rules and its proxy follow them. Each agent has at most one open
 * query, and gets none unless a copy drains. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_ROUTE_RECEIPTS_H
#define CONCLAVE_SCHEDULER_AGENTS_ROUTE_RECEIPTS_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/arena.h"

struct agents;
struct agent_link;
struct version;

struct link_route_receipts { /* for one Welcome */
    bool answers;            /* older agents do not */
    bool is_wanted;          /* a query follows the next review of its views */
    bool is_overdue;         /* the open query is so old that no copy waits for it */
    uint64_t asked, confirmed, asked_ms;
};

uint64_t agents_route_mark(const struct agents *a);
/* Whether all machines on the version's networks have confirmed the mark. It asks those that have not. */
bool agents_routes_applied(struct agents *a, const struct version *version, uint64_t mark);

/* Call it when all views of the agent have been sent. */
void agents_route_query_send(struct agents *a, struct agent_link *l);
void link_route_receipt_take(struct link_route_receipts *r, const uint8_t *payload, size_t len, struct arena *arena);

#endif
