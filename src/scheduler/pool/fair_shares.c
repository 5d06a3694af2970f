/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/fair_shares.h"

#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

struct usage {
    struct resources staying; /* what it holds, without the terminating tasks */
    uint64_t share;           /* of that, if it is `known` */
    bool known;
};

struct role_usage { /* Role 0 is the root. */
    uint32_t above, depth, weight;
    uint64_t weights; /* the sum of the weights of those that divide its share */
    bool has_leaves;
    struct usage all, own; /* with and without the roles below it */
};

void fair_shares_init(struct pool *pool) {
    slab_init(&pool->fair_shares.usage_by_role, sizeof(struct role_usage));
}

void fair_shares_forget(struct pool *pool) {
    struct role_usage *s;
    if (slab_count(&pool->fair_shares.usage_by_role) == 0) return;
    for (uint64_t role = 0; (s = slab_next(&pool->fair_shares.usage_by_role, role, &role)); role++) {
        resources_done(&s->all.staying);
        resources_done(&s->own.staying);
    }
    slab_done(&pool->fair_shares.usage_by_role);
}

static void usage_change(struct usage *usage, const struct resources *taken, int sign) {
    if (sign > 0)
        resources_sum_add(&usage->staying, taken);
    else
        resources_remain(&usage->staying, taken);
    usage->known = false;
}

void fair_shares_follow(struct pool *pool, uint32_t role, const struct resources *taken, int sign) {
    struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role);
    if (s && pool->now_ms >= pool->fair_shares.derived_ms + PREEMPTION_PASS_MS) {
        fair_shares_forget(pool);
        return;
    }
    if (s) usage_change(&s->own, taken, sign);
    for (; s && s->depth > 0; s = slab_get(&pool->fair_shares.usage_by_role, s->above))
        usage_change(&s->all, taken, sign);
}

/* It recurses as deep as the role's name has parts. */
static struct role_usage *role_usage_make(struct pool *pool, uint32_t number) {
    struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, number);
    if (s) return s;
    const struct role *role = state_role(pool->view.state, number);
    struct role_usage *above = role_usage_make(pool, role->above);
    above->weights += role_weight(role);
    s = slab_put(&pool->fair_shares.usage_by_role, number);
    *s = (struct role_usage){.above = role->above, .depth = above->depth + 1, .weight = role_weight(role)};
    resources_copy(&s->all.staying, &role->used);
    resources_remain(&s->all.staying, &role->away);
    pool->work -= WORK_REFRESH;
    return s;
}

static void fair_shares_derive(struct pool *pool) {
    const struct state *state = pool->view.state;
    fair_shares_forget(pool);
    pool->fair_shares.derived_ms = pool->now_ms;
    (void)slab_put(&pool->fair_shares.usage_by_role, 0);
    for (const struct framework *f = NULL; (f = state_framework_next(state, f ? f->number : 0));) {
        pool->work -= WORK_VISIT;
        for (uint32_t i = 0; f->status != FRAMEWORK_REMOVED && i < f->role_count; i++) {
            uint32_t role = state_role_by_name(state, f->roles[i])->number;
            struct role_usage *s = role_usage_make(pool, role);
            if (!s->has_leaves) s->weights += WEIGHT_ONE;
            s->has_leaves = true;
            resources_sum_add(&s->own.staying, state_holding(state, f->number, role));
        }
    }
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0)); pool->work -= WORK_VISIT)
        if (!resources_empty(&r->used)) (void)role_usage_make(pool, r->number);
    const struct resources *terminating;
    for (uint32_t role = 0; (terminating = preemptibles_terminating_after(pool, &role));)
        fair_shares_follow(pool, role, terminating, -1);
}

void fair_shares_renew(struct pool *pool) {
    if (slab_count(&pool->fair_shares.usage_by_role) == 0 ||
        pool->now_ms >= pool->fair_shares.derived_ms + PREEMPTION_PASS_MS)
        fair_shares_derive(pool);
}

/* Nobody can have what is drained, so that does not count for the total. */
static uint64_t usage_share(struct pool *pool, struct usage *usage) {
    struct resources whole = {0};
    if (usage->known) return usage->share;
    resources_copy(&whole, machines_total(&pool->machines));
    resources_remain(&whole, machines_drained(&pool->machines));
    const struct resources_share dominant = resources_share(&usage->staying, &whole);
    resources_done(&whole);
    pool->work -= 2 * WORK_SUM;
    usage->known = true;
    return usage->share = share_of((uint64_t)dominant.part, dominant.whole);
}

/* Returns the share that the roles below this one divide. It recurses as deep as the role's name has parts. */
static uint64_t divided_below(struct pool *pool, uint32_t role) {
    const struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role);
    if (s->depth == 0) return SHARE_ONE;
    const struct role_usage *above = slab_get(&pool->fair_shares.usage_by_role, s->above);
    uint64_t part = (uint64_t)((unsigned __int128)divided_below(pool, s->above) * s->weight / above->weights);
    uint64_t limit = role_limit_share(pool, ledger_account(&pool->ledger, pool->view.state, role), role);
    return part < limit ? part : limit;
}

bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival) {
    struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role), *branch = NULL;
    const struct role_usage *other = slab_get(&pool->fair_shares.usage_by_role, rival);
    if (!s || !other) return false;
    while (s != other) {
        if (s->depth < other->depth) {
            other = slab_get(&pool->fair_shares.usage_by_role, other->above);
            continue;
        }
        branch = s;
        role = s->above;
        s = slab_get(&pool->fair_shares.usage_by_role, role);
    }
    uint64_t weight = branch ? branch->weight : WEIGHT_ONE, weights = s->weights;
    if (!branch && !s->has_leaves) weights += weight;
    uint64_t fair = (uint64_t)((unsigned __int128)divided_below(pool, role) * weight / weights);
    return usage_share(pool, branch ? &branch->all : &s->own) > fair + s->depth; /* Each level has rounded down. */
}
