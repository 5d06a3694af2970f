/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/agent_orders.h"

#define RESEND_MS 4000 /* twice the interval of an agent's reports */

struct recipient {
    uint64_t sent;         /* the sum of the IDs in the last list; they are random, so it identifies the list */
    uint64_t confirmed_ms; /* when that list was last sent or reported; 0: never on this link */
};

void agent_orders_init(struct agent_orders *orders) {
    slab_init(&orders->agents, sizeof(struct recipient));
}

void agent_orders_clear(struct agent_orders *orders) {
    slab_done(&orders->agents);
}

void assignments_add(struct assignments *list, struct assignment assignment) {
    if (list->count < ASSIGNMENTS_MAX) list->items[list->count++] = assignment;
}

static struct recipient *recipient_of(struct agent_orders *orders, uint32_t agent) {
    struct recipient *recipient = slab_get(&orders->agents, agent);
    return recipient ? recipient : slab_put(&orders->agents, agent);
}

void agent_orders_reported(struct agent_orders *orders, uint32_t agent, const Conclave__BackupLink__Report *report,
                           uint64_t now_ms) {
    uint64_t sum = 0;
    if (!report->n_orders) return;
    for (size_t i = 0; i < report->n_orders; i++)
        sum += report->orders[i]->id;
    struct recipient *recipient = recipient_of(orders, agent);
    if (sum == recipient->sent) recipient->confirmed_ms = now_ms;
}

static void list_send(struct agents *agents, uint32_t agent, const struct assignments *wanted) {
    Conclave__BackupLink__Order items[ASSIGNMENTS_MAX], *list[ASSIGNMENTS_MAX];
    Conclave__BackupLink__Orders message = CONCLAVE__BACKUP_LINK__ORDERS__INIT;
    struct arena arena;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    message.orders = list;
    for (size_t i = 0; i < wanted->count; i++) {
        const struct assignment *assignment = &wanted->items[i];
        if (assignment->agent != agent) continue;
        conclave__backup_link__order__init(&items[i]);
        items[i].id = assignment->id;
        if (assignment->fill(assignment->ctx, &arena, &items[i])) list[message.n_orders++] = &items[i];
    }
    agents_send_backup_orders(agents, agent, message);
    arena_done(&arena);
}

void agent_orders_sync(struct agent_orders *orders, struct agents *agents, const struct assignments *wanted,
                       uint64_t now_ms) {
    struct recipient *recipient;
    for (size_t i = 0; i < wanted->count; i++)
        (void)recipient_of(orders, wanted->items[i].agent);
    for (uint64_t agent = 0; (recipient = slab_next(&orders->agents, agent, &agent)); agent++) {
        bool is_connected = agents_can_back_up(agents, (uint32_t)agent);
        uint64_t sum = 0;
        for (size_t i = 0; i < wanted->count; i++)
            if (wanted->items[i].agent == agent) sum += wanted->items[i].id;
        if (is_connected && (!sum || sum != recipient->sent || now_ms >= recipient->confirmed_ms + RESEND_MS)) {
            list_send(agents, (uint32_t)agent, wanted);
            *recipient = (struct recipient){sum, now_ms};
        }
        if (!is_connected || !sum) slab_drop(&orders->agents, agent);
    }
}
