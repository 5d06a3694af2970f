/* SPDX-License-Identifier: Apache-2.0
 * A pending request is a number of equal tasks that wait for resources. Each demand has one, and so has each client.
 * Machine reservations, nominations, preemption and the wait for quota all work on requests, whoever has made them. */
#ifndef CONCLAVE_SCHEDULER_POOL_REQUESTS_H
#define CONCLAVE_SCHEDULER_POOL_REQUESTS_H

#include "scheduler/pool/elastic.h"
#include "scheduler/pool/machine_reservations.h"
#include "scheduler/pool/nominations.h"
#include "scheduler/pool/preemption.h"
#include "scheduler/pool/quota_waiters.h"
#include "scheduler/pool/tree.h"

struct pending_request {
    /* Its client or demand sets these, and every part may read them. */
    struct node *leaf;
    const struct resources_need *need; /* of one task; NULL if a client has named none */
    struct resources_size size;        /* of `need` */
    uint32_t count;                    /* of tasks; set by request_set_count */
    uint64_t since_ms;                 /* when it began to wait */

    /* Each of these belongs to the part that defines its type. */
    struct request_reservations machine_reservations;
    struct request_nominations nominations;
    struct request_preemption preemption;
    struct request_elastic elastic;
    struct quota_watch quota_watch;
};

struct requests { /* private */
    uint64_t pending_count;
};

/* Returns how many requests have a count above 0. */
static inline uint64_t requests_pending(const struct requests *all) {
    return all->pending_count;
}

void request_init(struct pending_request *request, struct node *leaf);
/* Sets how many tasks wait, and releases the machine reservations beyond that number. */
void request_set_count(struct pool *pool, struct pending_request *request, uint32_t count);

#endif
