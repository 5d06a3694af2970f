/* SPDX-License-Identifier: Apache-2.0
 * Keeps each agent's list of backup orders equal to the leader's, across lost frames, links and agent processes. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_AGENT_ORDERS_H
#define CONCLAVE_SCHEDULER_BACKUPS_AGENT_ORDERS_H

#include "scheduler/backups/context.h"

#define ASSIGNMENTS_MAX 64

struct assignment {
    uint32_t agent;
    uint64_t id;
    /* Fills in the rest of the order. Returns false if it cannot be sent. */
    bool (*fill)(void *ctx, struct arena *arena, Conclave__BackupLink__Order *order);
    void *ctx;
};

struct assignments {
    struct assignment items[ASSIGNMENTS_MAX];
    size_t count;
};

struct agent_orders {
    struct slab_table agents; /* private */
};

void agent_orders_init(struct agent_orders *orders);
void agent_orders_clear(struct agent_orders *orders);
void assignments_add(struct assignments *list, struct assignment assignment); /* a full list drops it */
void agent_orders_reported(struct agent_orders *orders, uint32_t agent, const Conclave__BackupLink__Report *report,
                           uint64_t now_ms);
/* `wanted` has the orders of all agents. */
void agent_orders_sync(struct agent_orders *orders, struct agents *agents, const struct assignments *wanted,
                       uint64_t now_ms);

#endif
