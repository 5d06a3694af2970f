/* SPDX-License-Identifier: Apache-2.0
 * The pool counts its work and does not time it, so that it decides the same in the simulator. Each phase of a cycle
 * gets a budget in pool->work, and stops when that is spent. One unit is about 50 ns. */
#ifndef CONCLAVE_SCHEDULER_POOL_WORK_H
#define CONCLAVE_SCHEDULER_POOL_WORK_H

#include <stdlib.h>

#include "base/check.h"

#define WORK_VISIT       1   /* to visit one leaf, demand or machine */
#define WORK_SKIP        2   /* to pass over one leaf of the tree, which is seldom in the cache */
#define WORK_REFRESH     12  /* to derive one machine or node anew */
#define WORK_CONSTRAINTS 40  /* to test one agent against constraints */
#define WORK_OFFER       40  /* to make or rescind one offer */
#define WORK_GRANT       300 /* to start one copy of a service */
#define WORK_START       10  /* to start one task of a batch */
#define WORK_SUM         4   /* to add two sets of resources */

/* Returns zeroed memory, and never NULL. */
static inline void *pool_alloc(size_t size) {
    void *made = calloc(1, size);
    CHECK(made);
    return made;
}

#endif
