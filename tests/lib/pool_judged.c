/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_judged.h"

#include "pool_oracle.h"
#include "scheduler/pool/private.h"

#define JUDGED_AGENTS_MAX 9

__typeof__(book_lend) __real_book_lend, __wrap_book_lend;

void __wrap_book_lend(struct pool *pool, struct bidder *bidder, struct machine *m, const struct resources *resources,
                      bool cut) {
    struct err err;
    struct quota_view before;
    bool judged = pool->linked.count <= JUDGED_AGENTS_MAX;
    if (judged && pool_oracle_offer(pool, bidder, m, resources, &err)) pool_offer_wrong("poorest_is_first", err.text);
    judged = judged && pool_oracle_quotas(pool, &before);
    __real_book_lend(pool, bidder, m, resources, cut);
    if (!judged) return;
    const struct offer *made = pool_offer(pool, pool_next_offer(pool) - 1);
    before.model.borrows = made->revocable;
    enum model_verdict verdict = pool_oracle_takes(pool, &before, bidder->node.role, &made->resources);
    if (verdict == MODEL_OVER_LIMIT) pool_offer_wrong("offers_respect_limits", "an offer passes a limit of its role");
    if (verdict == MODEL_GUARANTEED)
        pool_offer_wrong("guarantees_stay_free", "an offer has what others are guaranteed");
}
