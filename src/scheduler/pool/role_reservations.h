/* SPDX-License-Identifier: Apache-2.0
 * Mesos' reservations for a role. A machine keeps them apart from what is free for all. A leaf sees its own part of
 * them together with the rest, so an offer has all that its role may take. Other leaves pay one test of two masks.
 *
 * A shared volume is in every offer to its role. By itself it is worth an offer only while no task or offer has it. */
#ifndef CONCLAVE_SCHEDULER_POOL_ROLE_RESERVATIONS_H
#define CONCLAVE_SCHEDULER_POOL_ROLE_RESERVATIONS_H

#include "scheduler/pool/tree.h"

struct machine;
struct shape;

enum resource_scope {
    ALL_RESOURCES,
    ROLE_RESERVED_ONLY /* The unreserved resources are kept for a machine reservation. */
};

/* Returns what the leaf's role may use of `free_now` and m->reserved. If no reservation has a part in that, it is
 * `free_now` itself. Otherwise it is `scratch`, which the caller initialises and frees. */
const struct resources *leaf_view(const struct pool *pool, const struct node *leaf, const struct machine *m,
                                  const struct resources *free_now, enum resource_scope scope,
                                  struct resources *scratch);
/* Whether a copy fits into what leaf_view makes of `free_now`, whose size is `size`. */
bool shape_fits(const struct pool *pool, const struct shape *shape, const struct machine *m,
                const struct resources *free_now, const struct resources_size *size, enum resource_scope scope);
/* Adds to an offer the leaf's shared volumes that tasks or other offers have. */
void shared_volumes_add(const struct pool *pool, const struct node *leaf, const struct machine *m,
                        struct resources *offer);
/* Whether anything is reserved for the leaf's role, or for a role above or beside it. */
bool leaf_has_reservations(const struct pool *pool, const struct node *leaf);
/* Replaces the reserved parts of `r` with those of `like`. */
void reserved_replace(struct resources *r, const struct resources *like);

#endif
