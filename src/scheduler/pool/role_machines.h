/* SPDX-License-Identifier: Apache-2.0
 * Lists machines by the role that has a reservation on them, to choose which woken machine is served next. The client
 * with the lowest share then gets its reservation and the unreserved rest in one offer. On another machine it would
 * take the rest beside somebody else's reservation, and each of the two would need two offers.
 *
 * This changes the order of machines, and never whose turn it is, so the lists are only hints. A machine is in the list
 * of one role for as long as both its reserved and its unreserved resources are worth an offer. */
#ifndef CONCLAVE_SCHEDULER_POOL_ROLE_MACHINES_H
#define CONCLAVE_SCHEDULER_POOL_ROLE_MACHINES_H

#include "base/bits.h"
#include "base/slab.h"
#include "scheduler/pool/pool.h"

struct machine;

struct machine_role_list { /* private */
    uint32_t listed_role;  /* 0 if the machine is in no list */
    struct queue in_role_list;
};

struct role_machines {               /* private */
    struct slab_table lists_by_role; /* struct queue */
};

void role_machines_init(struct pool *pool);
void role_machines_done(struct pool *pool);
void role_machines_follow(struct pool *pool, struct machine *m);
void role_machines_leave(struct pool *pool, struct machine *m);
/* Takes an agent out of the set on which the next client in the fair order has a reservation, or returns 0. */
uint32_t role_machines_take(struct pool *pool, struct bits *agents);

#endif
