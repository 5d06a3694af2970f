/* SPDX-License-Identifier: Apache-2.0
 * Puts struct pool together, for the files of this directory and for the oracle of the tests. */
#ifndef CONCLAVE_SCHEDULER_POOL_PRIVATE_H
#define CONCLAVE_SCHEDULER_POOL_PRIVATE_H

#include "scheduler/pool/accounts.h"
#include "scheduler/pool/clients.h"
#include "scheduler/pool/fair_shares.h"
#include "scheduler/pool/machines.h"
#include "scheduler/pool/public_ports.h"
#include "scheduler/pool/shapes.h"
#include "scheduler/pool/work.h"

struct pool {
    /* All parts use these. */
    struct pool_view view;
    uint64_t now_ms;
    int64_t work;            /* what is left in this phase of the cycle (work.h) */
    int64_t constraint_work; /* what is left for testing constraints in the whole cycle */
    struct ledger ledger;

    /* Each of these belongs to the part that defines its type. */
    struct timers timers;
    struct role_tree tree;
    struct machine_table machines;
    struct wakeups wakeups;
    struct role_machines role_machines;
    struct clients clients;
    struct allocations allocations;
    struct filters filters;
    struct offer_timeouts offer_timeouts;
    struct requests requests;
    struct shapes shapes;
    struct demands demands;
    struct packing packing;
    struct slot_reservations slot_reservations;
    struct machine_reservations machine_reservations;
    struct accounts accounts;
    struct quota_waiters quota_waiters;
    struct preemptibles preemptibles;
    struct nominations nominations;
    struct preemption preemption;
    struct fair_shares fair_shares;
    struct elastic elastic;
    struct size_index index;
    struct gangs gangs;
    struct public_ports public_ports;

    /* These belong to pool_audit. */
    uint64_t audited; /* the last agent that it has visited */
    uint64_t repairs;
};

#endif
