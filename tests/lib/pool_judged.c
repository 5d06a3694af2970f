/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_judged.h"

#include "pool_oracle.h"
#include "scheduler/pool/private.h"

#define JUDGED_AGENTS_MAX 9

__typeof__(book_lend) __real_book_lend, __wrap_book_lend;

void __wrap_book_lend(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *resources,
                      bool cut) {
    struct err err;
    if (pool->linked.count <= JUDGED_AGENTS_MAX && pool_oracle_offer(pool, bidder, m, resources, &err))
        pool_offer_wrong(err.text);
    __real_book_lend(pool, bidder, m, resources, cut);
}
