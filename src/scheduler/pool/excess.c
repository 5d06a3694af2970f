/* SPDX-License-Identifier: Apache-2.0
 * The tree has only the roles that want something. So the standings of all are derived from the state when they are
 * asked for, and last for one pass of reclaim.c. Meanwhile they follow only the borrowers. */
#include "scheduler/pool/excess.h"

#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

struct portion {
    struct resources staying; /* what it holds, without the tasks that are leaving */
    uint64_t share;           /* of that, if it is `known` */
    bool known;
};

struct standing { /* of a role; 0 is the root */
    uint32_t above, depth, weight;
    uint64_t weights; /* of those that divide its share */
    bool has_leaves;
    struct portion all, own; /* with and without the roles below it */
};

void standings_init(struct pool *pool) {
    slab_init(&pool->standings, sizeof(struct standing));
}

void standings_forget(struct pool *pool) {
    struct standing *s;
    if (slab_count(&pool->standings) == 0) return;
    for (uint64_t role = 0; (s = slab_next(&pool->standings, role, &role)); role++) {
        resources_done(&s->all.staying);
        resources_done(&s->own.staying);
    }
    slab_done(&pool->standings);
}

static void portion_change(struct portion *portion, const struct resources *taken, int sign) {
    if (sign > 0)
        resources_sum_add(&portion->staying, taken);
    else
        resources_remain(&portion->staying, taken);
    portion->known = false;
}

void standings_follow(struct pool *pool, uint32_t role, const struct resources *taken, int sign) {
    struct standing *s = slab_get(&pool->standings, role);
    if (s && pool->now_ms >= pool->standings_ms + RECLAIM_PASS_MS) {
        standings_forget(pool);
        return;
    }
    if (s) portion_change(&s->own, taken, sign);
    for (; s && s->depth > 0; s = slab_get(&pool->standings, s->above))
        portion_change(&s->all, taken, sign);
}

/* It recurses as deep as the role's name has parts. */
static struct standing *standing_make(struct pool *pool, uint32_t number) {
    struct standing *s = slab_get(&pool->standings, number);
    if (s) return s;
    const struct role *role = state_role(pool->view.state, number);
    struct standing *above = standing_make(pool, role->above);
    above->weights += role_weight(role);
    s = slab_put(&pool->standings, number);
    *s = (struct standing){.above = role->above, .depth = above->depth + 1, .weight = role_weight(role)};
    resources_copy(&s->all.staying, &role->used);
    resources_remain(&s->all.staying, &role->away);
    pool->work -= WORK_REFRESH;
    return s;
}

static void standings_derive(struct pool *pool) {
    const struct state *state = pool->view.state;
    standings_forget(pool);
    pool->standings_ms = pool->now_ms;
    (void)slab_put(&pool->standings, 0);
    for (const struct framework *f = NULL; (f = state_framework_next(state, f ? f->number : 0));) {
        pool->work -= WORK_LOOK;
        for (uint32_t i = 0; f->status != FRAMEWORK_REMOVED && i < f->role_count; i++) {
            uint32_t role = state_role_by_name(state, f->roles[i])->number;
            struct standing *s = standing_make(pool, role);
            if (!s->has_leaves) s->weights += WEIGHT_ONE;
            s->has_leaves = true;
            resources_sum_add(&s->own.staying, state_holding(state, f->number, role));
        }
    }
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0)); pool->work -= WORK_LOOK)
        if (!resources_empty(&r->used)) (void)standing_make(pool, r->number);
    const struct resources *leaving;
    for (uint32_t role = 0; (leaving = borrowers_leaving_after(pool, &role));)
        standings_follow(pool, role, leaving, -1);
}

void standings_renew(struct pool *pool) {
    if (slab_count(&pool->standings) == 0 || pool->now_ms >= pool->standings_ms + RECLAIM_PASS_MS)
        standings_derive(pool);
}

/* Nobody can have what is drained, so that is no part of the whole. */
static uint64_t portion_share(struct pool *pool, struct portion *portion) {
    struct resources whole = {0};
    if (portion->known) return portion->share;
    resources_copy(&whole, &pool->total);
    resources_remain(&whole, &pool->drained);
    const struct resources_share dominant = resources_share(&portion->staying, &whole);
    resources_done(&whole);
    pool->work -= 2 * WORK_SUM;
    portion->known = true;
    return portion->share = share_of((uint64_t)dominant.part, dominant.whole);
}

/* Returns what those below the role divide. It recurses as deep as the role's name has parts. */
static uint64_t divided_below(struct pool *pool, uint32_t role) {
    const struct standing *s = slab_get(&pool->standings, role);
    if (s->depth == 0) return SHARE_ONE;
    const struct standing *above = slab_get(&pool->standings, s->above);
    uint64_t part = (uint64_t)((unsigned __int128)divided_below(pool, s->above) * s->weight / above->weights);
    uint64_t limit = role_limit_share(pool, ledger_account(&pool->ledger, pool->view.state, role), role);
    return part < limit ? part : limit;
}

bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival) {
    struct standing *s = slab_get(&pool->standings, role), *branch = NULL;
    const struct standing *other = slab_get(&pool->standings, rival);
    if (!s || !other) return false;
    while (s != other) {
        if (s->depth < other->depth) {
            other = slab_get(&pool->standings, other->above);
            continue;
        }
        branch = s;
        role = s->above;
        s = slab_get(&pool->standings, role);
    }
    uint64_t weight = branch ? branch->weight : WEIGHT_ONE, weights = s->weights;
    if (!branch && !s->has_leaves) weights += weight;
    uint64_t fair = (uint64_t)((unsigned __int128)divided_below(pool, role) * weight / weights);
    return portion_share(pool, branch ? &branch->all : &s->own) > fair + s->depth; /* each level has rounded down */
}
