/* SPDX-License-Identifier: Apache-2.0
 * A slot reservation keeps the resources of a service's copy on its machine, from the end of that copy until the next
 * one of the same slot starts. The planner makes and ends them through demand.h, on every master. */
#ifndef CONCLAVE_SCHEDULER_POOL_SLOT_RESERVATIONS_H
#define CONCLAVE_SCHEDULER_POOL_SLOT_RESERVATIONS_H

#include "scheduler/pool/demand.h"
#include "scheduler/pool/ledger.h"

struct slot_reservation {
    uint64_t number, service; /* of the slot; and the service for pool_planned_tasks */
    uint32_t role;
    struct account *account;
    struct machine *machine;
    struct resources_need need;
    /* private */
    struct queue in_slot_list;
};

struct machine_slots { /* private */
    struct queue slot_list;
};

struct slot_reservations {     /* private */
    struct slab_table by_slot; /* struct slot_reservation */
};

static inline void machine_slots_init(struct machine_slots *on) {
    queue_init(&on->slot_list);
}

/* Walks the slot reservations of a machine, the oldest first. NULL begins, and NULL is the end. */
static inline struct slot_reservation *slot_reservation_on_machine(const struct machine_slots *list,
                                                                   const struct slot_reservation *after) {
    const struct queue *next = after ? after->in_slot_list.next : list->slot_list.next;
    return next != &list->slot_list ? QUEUE_ENTRY(next, struct slot_reservation, in_slot_list) : NULL;
}

static inline uint64_t slot_reservations_count(const struct slot_reservations *all) {
    return slab_count(&all->by_slot);
}

void slot_reservations_init(struct pool *pool);
void slot_reservations_done(struct pool *pool);
struct slot_reservation *slot_reservation_get(const struct pool *pool, uint64_t slot); /* NULL if there is none */
/* Walks all of them. NULL begins, and NULL is the end. */
struct slot_reservation *slot_reservation_after(const struct pool *pool, const struct slot_reservation *after);

#endif
