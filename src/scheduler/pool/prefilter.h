/* SPDX-License-Identifier: Apache-2.0
 * With many roles, most of them cannot take what is left on a machine, and to ask each would cost more than the event.
 * The prefilter skips whole branches of the tree in two cases. The roles with a reservation on the machine always pass.
 *
 *   - Only reserved resources are worth an offer.
 *   - All that is free in the cluster is kept back for guarantees. A branch whose own guarantee is met can then take
 *     nothing. Its clients are still asked once, because that is how they begin to wait for their quota. */
#ifndef CONCLAVE_SCHEDULER_POOL_PREFILTER_H
#define CONCLAVE_SCHEDULER_POOL_PREFILTER_H

#include "scheduler/pool/role_reservations.h"

#define PREFILTER_ROLES 8

struct prefilter { /* It is valid for one machine, until something is allocated. */
    enum { PASS_ALL, PASS_RESERVED_ROLES_AND_ELIGIBLE, PASS_RESERVED_ROLES } passes;
    uint32_t role_count;
    /* private */
    const char *roles[PREFILTER_ROLES]; /* the roles that have free reservations on the machine */
    uint64_t lineages[PREFILTER_ROLES]; /* role_lineage_mask of each */
    uint32_t line;                      /* a line of the ledger that has no surplus */
};

struct prefilter prefilter_of(const struct pool *pool, const struct machine *m, enum resource_scope scope);
/* Returns false if no leaf at or below the node would take anything, and to ask them would change nothing. */
bool prefilter_passes(const struct pool *pool, const struct prefilter *prefilter, const struct node *node);

#endif
