/* SPDX-License-Identifier: Apache-2.0
 * Runs the orders that order_policy.h asks for, and proposes their results. Teams take turns. While the authority is
 * unavailable, one order at a time finds out whether it is back, and no failure is recorded against a name. */
#ifndef CONCLAVE_SCHEDULER_SITES_ORDERS_H
#define CONCLAVE_SCHEDULER_SITES_ORDERS_H

#include "scheduler/sites/context.h"
#include "scheduler/sites/order_policy.h"
#include "scheduler/sites/worker.h"

#define ORDERS_MAX  8
#define ORDER_TURNS 64

struct site_orders {                                /* begins as all zeros */
    char authority_error[CERTIFICATE_TEXT_MAX + 1]; /* "": the last order has reached the authority */
    /* private */
    struct order_run {
        struct site_context *context;
        struct site_worker worker;
        char name[CERTIFICATE_NAME_MAX + 1]; /* "": it is idle */
        struct order_wish wish;
        uint64_t team, revision;
        struct arena arena;
        const Conclave__SiteWork__Issue *issue; /* in the arena, until it has been proposed */
        bool is_proposing;
    } runs[ORDERS_MAX];
    uint64_t turns[ORDER_TURNS], turn; /* when each team was last served, by its hash */
    uint32_t outages;                  /* consecutive orders that have not reached the authority */
    uint64_t due_ms, cleanup_ms;
    bool is_proposing; /* the account's key */
};

void site_orders_tick(struct site_orders *orders, struct site_context *c, uint64_t now_ms);
void site_orders_clear(struct site_orders *orders);

#endif
