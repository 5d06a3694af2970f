/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_judged.h"

#include "pool_oracle.h"
#include "scheduler/pool/private.h"

#define JUDGED_AGENTS_MAX 9

__typeof__(offer_make) __real_offer_make, __wrap_offer_make;

struct allocation *__wrap_offer_make(struct pool *pool, struct client *client, struct machine *m,
                                     const struct resources *resources, struct serve_mode mode) {
    struct err err;
    struct quota_view before;
    bool judged = machines_connected(&pool->machines)->count <= JUDGED_AGENTS_MAX;
    if (judged && pool_oracle_offer(pool, client, m, resources, mode.cause == OFFER_IN_ORDER, &err))
        pool_offer_wrong("poorest_is_first", err.text);
    judged = judged && pool_oracle_quotas(pool, &before);
    struct allocation *allocation = __real_offer_make(pool, client, m, resources, mode);
    if (!judged) return allocation;
    const struct offer *made = &allocation->offer;
    before.model.borrows = made->revocable;
    enum model_verdict verdict = pool_oracle_takes(pool, &before, client->node.role, &made->resources);
    if (verdict == MODEL_OVER_LIMIT) pool_offer_wrong("offers_respect_limits", "an offer passes a limit of its role");
    if (verdict == MODEL_GUARANTEED)
        pool_offer_wrong("guarantees_stay_free", "an offer has what others are guaranteed");
    return allocation;
}
