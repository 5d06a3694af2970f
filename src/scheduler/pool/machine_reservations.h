/* SPDX-License-Identifier: Apache-2.0
 * Small tasks take each processor as it is freed, so a large one would starve. A request that has waited for
 * POOL_STARVING_MS therefore reserves a whole machine, and what is freed there accumulates for it. Metrics and the API
 * call such a machine "held".
 *
 * Tasks have no end time, so nobody knows which machine will fit soonest. A request reserves a machine where a task has
 * just ended and where it had the first turn, unless copies of services are in the way. So nothing is reserved as long
 * as nothing overtakes the request. A reservation does not move, because each machine needs the time of its longest
 * task. It expires when no task has ended there for too long. */
#ifndef CONCLAVE_SCHEDULER_POOL_MACHINE_RESERVATIONS_H
#define CONCLAVE_SCHEDULER_POOL_MACHINE_RESERVATIONS_H

#include "scheduler/pool/timers.h"

struct machine;
struct pending_request;

struct machine_reservation { /* private */
    struct pending_request *reserver;
    struct queue in_request;
    struct timer expiry;
};

struct request_reservations { /* private */
    struct queue reserved_list;
    uint32_t reserved_count;
};

struct machine_reservations { /* private */
    uint64_t machine_count;
    struct machine *newest; /* the machine that was reserved last; NULL if that has ended */
    uint64_t newest_ms;
};

static inline void machine_reservation_init(struct machine_reservation *reservation) {
    queue_init(&reservation->in_request);
}

/* Returns the request that has reserved the machine, or NULL. */
static inline struct pending_request *machine_reserver(const struct machine_reservation *reservation) {
    return reservation->reserver;
}

static inline void request_reservations_init(struct request_reservations *of) {
    queue_init(&of->reserved_list);
}

static inline uint32_t request_reserved_machines(const struct request_reservations *of) {
    return of->reserved_count;
}

static inline uint64_t machine_reservations_count(const struct machine_reservations *all) {
    return all->machine_count;
}

/* Walks the machines of a request, the one with the oldest progress first. NULL begins, and NULL is the end. */
struct machine *reserved_machine_next(const struct pending_request *request, const struct machine *after);
/* Whether the request, which does not fit, should try to reserve the machine. */
bool machine_reservation_is_due(const struct pool *pool, const struct pending_request *request,
                                const struct machine *m);
/* Returns false if the request would not fit even after all tasks there have ended that may end. */
bool machine_reservation_take(struct pool *pool, struct pending_request *request, struct machine *m);
/* Puts off the expiry, because a task has ended. */
void machine_reservation_extend(struct pool *pool, struct machine *m);
/* The machine need not be reserved. */
void machine_reservation_release(struct pool *pool, struct machine *m);
/* Returns how long a reservation for this request may go without progress. */
uint64_t machine_reservation_timeout_ms(const struct pool *pool, const struct pending_request *request);

#endif
