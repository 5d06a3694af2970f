/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/fair_shares.h"

#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

struct usage {
    struct resources staying; /* what it holds, without the terminating tasks */
    uint64_t share;           /* of that, if it is `known` */
    bool known;
    struct resources nominated;
    uint64_t claim; /* fair_shares_claim */
};

struct role_usage { /* Role 0 is the root. */
    uint32_t above, depth, weight;
    uint64_t weights; /* the sum of the weights of those that divide its share */
    bool has_leaves;
    struct usage all, own; /* with and without the roles below it */
};

void fair_shares_init(struct pool *pool) {
    slab_init(&pool->fair_shares.usage_by_role, sizeof(struct role_usage));
    slab_init(&pool->fair_shares.nominated_by_role, sizeof(struct resources));
}

void fair_shares_forget(struct pool *pool) {
    struct role_usage *s;
    if (slab_count(&pool->fair_shares.usage_by_role) == 0) return;
    for (uint64_t role = 0; (s = slab_next(&pool->fair_shares.usage_by_role, role, &role)); role++) {
        resources_done(&s->all.staying);
        resources_done(&s->own.staying);
        resources_done(&s->all.nominated);
        resources_done(&s->own.nominated);
    }
    slab_done(&pool->fair_shares.usage_by_role);
}

static void sum_change(struct resources *sum, const struct resources *amounts, int sign) {
    if (sign > 0)
        resources_sum_add(sum, amounts);
    else
        resources_remain(sum, amounts);
}

static void usage_change(struct usage *usage, const struct resources *taken, int sign) {
    sum_change(&usage->staying, taken, sign);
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

static void usage_nominate(struct pool *pool, uint32_t role, const struct resources *amounts, int sign) {
    struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role);
    if (s) sum_change(&s->own.nominated, amounts, sign);
    for (; s && s->depth > 0; s = slab_get(&pool->fair_shares.usage_by_role, s->above))
        sum_change(&s->all.nominated, amounts, sign);
}

void fair_shares_nominate(struct pool *pool, uint32_t role, const struct resources *amounts, int sign) {
    struct slab_table *sums = &pool->fair_shares.nominated_by_role;
    struct resources *sum = slab_get(sums, role);
    if (!sum) sum = slab_put(sums, role);
    sum_change(sum, amounts, sign);
    usage_nominate(pool, role, amounts, sign);
    if (!resources_empty(sum)) return;
    resources_done(sum);
    slab_drop(sums, role);
    if (slab_count(sums) == 0) slab_done(sums);
}

uint32_t fair_shares_nominated_after(const struct pool *pool, uint32_t role) {
    uint64_t number = 0;
    return slab_next(&pool->fair_shares.nominated_by_role, (uint64_t)role + 1, &number) ? (uint32_t)number : 0;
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
    for (uint32_t role = 0; (role = fair_shares_nominated_after(pool, role));)
        usage_nominate(pool, role, slab_get(&pool->fair_shares.nominated_by_role, role), 1);
}

void fair_shares_renew(struct pool *pool) {
    if (slab_count(&pool->fair_shares.usage_by_role) == 0 ||
        pool->now_ms >= pool->fair_shares.derived_ms + PREEMPTION_PASS_MS)
        fair_shares_derive(pool);
}

/* Returns the dominant share of `held` plus `extra`, which may be NULL. Nobody can have what is drained, so that does
 * not count for the total. */
static uint64_t share_with(struct pool *pool, const struct resources *held, const struct resources_size *extra) {
    struct resources whole = {0};
    resources_copy(&whole, machines_total(&pool->machines));
    resources_remain(&whole, machines_drained(&pool->machines));
    const struct resources_share dominant = resources_share(held, &whole);
    uint64_t share = share_of((uint64_t)dominant.part, dominant.whole);
    for (unsigned axis = 0; extra && axis < AXES; axis++) {
        if (extra->milli[axis] == 0) continue;
        const uint64_t part = (uint64_t)resources_size(held).milli[axis] + (uint64_t)extra->milli[axis];
        const uint64_t on_axis = share_of(part, resources_size(&whole).milli[axis]);
        if (on_axis > share) share = on_axis;
    }
    resources_done(&whole);
    pool->work -= 2 * WORK_SUM;
    return share;
}

static uint64_t usage_share(struct pool *pool, struct usage *usage) {
    if (!usage->known) usage->share = share_with(pool, &usage->staying, NULL);
    usage->known = true;
    return usage->share;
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

/* ---- two roles ---- */

struct branch { /* Of the role at which two paths part, this is a child with all below it, or the role's own leaves. */
    struct usage *usage;
    uint64_t weight;
};

struct parting {
    uint32_t role; /* the lowest one that is on both paths */
    struct branch own, rival;
};

static struct branch branch_of(struct role_usage *parting, struct role_usage *child) {
    return child ? (struct branch){&child->all, child->weight} : (struct branch){&parting->own, WEIGHT_ONE};
}

/* Returns false if one of the roles is not in use. */
static bool parting_find(struct pool *pool, uint32_t role, uint32_t rival, struct parting *ret) {
    struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role), *child = NULL;
    struct role_usage *other = slab_get(&pool->fair_shares.usage_by_role, rival), *other_child = NULL;
    if (!s || !other) return false;
    while (s != other) {
        if (s->depth < other->depth) {
            other_child = other;
            other = slab_get(&pool->fair_shares.usage_by_role, other->above);
            continue;
        }
        child = s;
        role = s->above;
        s = slab_get(&pool->fair_shares.usage_by_role, role);
    }
    *ret = (struct parting){.role = role, .own = branch_of(s, child), .rival = branch_of(s, other_child)};
    return true;
}

/* The branch is one of `role`. */
static bool branch_exceeds_share(struct pool *pool, uint32_t role, struct branch branch) {
    const struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role);
    uint64_t weights = s->weights;
    if (branch.usage == &s->own && !s->has_leaves) weights += branch.weight;
    uint64_t fair = (uint64_t)((unsigned __int128)divided_below(pool, role) * branch.weight / weights);
    return usage_share(pool, branch.usage) > fair + s->depth; /* Each level has rounded down. */
}

bool role_exceeds_share(struct pool *pool, uint32_t role, uint32_t rival) {
    struct parting parting;
    return parting_find(pool, role, rival, &parting) && branch_exceeds_share(pool, parting.role, parting.own);
}

bool role_exceeds_share_throughout(struct pool *pool, uint32_t role, uint32_t rival) {
    struct parting parting;
    if (!parting_find(pool, role, rival, &parting)) return false;
    for (struct role_usage *child = NULL;; role = child->above) {
        struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, role);
        if (!branch_exceeds_share(pool, role, branch_of(s, child))) return false;
        if (role == parting.role) return true;
        child = s;
    }
}

/* ---- claims ---- */

/* A launch that is still in the log is only in the tree, which knows its size on the usual axes. */
static void claim_set(struct pool *pool, struct usage *usage, const struct node *node,
                      const struct resources *amounts) {
    struct resources claimed = {0};
    resources_copy(&claimed, &usage->staying);
    resources_sum_add(&claimed, &usage->nominated);
    resources_sum_add(&claimed, amounts);
    usage->claim = share_with(pool, &claimed, node_allocated(node));
    resources_done(&claimed);
    pool->work -= 2 * WORK_SUM;
}

void fair_shares_claim(struct pool *pool, const struct node *leaf, const struct resources *amounts) {
    for (const struct node *node = node_above(leaf); node_above(node); node = node_above(node)) {
        struct role_usage *s = slab_get(&pool->fair_shares.usage_by_role, node->role);
        if (s) claim_set(pool, node->kind == NODE_OWN ? &s->own : &s->all, node, amounts);
    }
}

/* `loss` may be NULL. */
static uint64_t share_after(struct pool *pool, struct usage *usage, enum share_basis basis,
                            const struct resources *loss) {
    struct resources held = {0};
    if (basis == BASIS_TASKS && !loss) return usage_share(pool, usage);
    resources_copy(&held, &usage->staying);
    if (basis == BASIS_WITH_NOMINATIONS) resources_sum_add(&held, &usage->nominated);
    if (loss) resources_remain(&held, loss);
    const uint64_t share = share_with(pool, &held, NULL);
    resources_done(&held);
    pool->work -= 2 * WORK_SUM;
    return share;
}

static bool weighs_at_most(uint64_t share, uint64_t weight, uint64_t other_share, uint64_t other_weight) {
    return (unsigned __int128)share * other_weight <= (unsigned __int128)other_share * weight;
}

/* Shares are rounded down, so these two add 1 where an equality has to hold, or must not. */
bool claim_is_within_share(struct pool *pool, uint32_t claimant, uint32_t role, enum share_basis basis) {
    struct parting p;
    return role != claimant && parting_find(pool, role, claimant, &p) &&
           weighs_at_most(p.rival.usage->claim, p.rival.weight, share_after(pool, p.own.usage, basis, NULL) + 1,
                          p.own.weight);
}

bool claim_justifies_loss(struct pool *pool, uint32_t claimant, uint32_t role, enum share_basis basis,
                          const struct resources *loss) {
    struct parting p;
    if (role == claimant || !parting_find(pool, role, claimant, &p)) return false;
    const uint64_t claim = p.rival.usage->claim;
    return weighs_at_most(claim + 1, p.rival.weight, share_after(pool, p.own.usage, basis, NULL), p.own.weight) &&
           weighs_at_most(claim, p.rival.weight, share_after(pool, p.own.usage, basis, loss) + 1, p.own.weight);
}
