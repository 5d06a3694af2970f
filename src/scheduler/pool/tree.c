/* SPDX-License-Identifier: Apache-2.0
 * The tree of roles. Each node keeps those of its children in order that want something, so a change costs the depth
 * times the logarithm of their number, and leaves that want nothing cost nothing.
 *
 * The order is dominant-resource fairness (Ghodsi et al., NSDI 2011) at each level, with the share of a role divided
 * by its weight. Of equal shares, the one that has stood longest comes first. A role has nodes only while a leaf is
 * below it, because the state has what it uses. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

#define DRIFT 100 /* the divisor is renewed when the total has moved by one part in so many */

struct role_nodes {
    struct node all, own;
};

static void node_touch(struct pool *pool, struct node *node) {
    for (; node->parent && queue_empty(&node->in_stale); node = node->parent)
        queue_push(&pool->stale_nodes, &node->in_stale);
}

uint32_t node_weight(const struct pool *pool, const struct node *node) {
    const struct role *role = node->kind == NODE_ROLE ? state_role(pool->view.state, node->role) : NULL;
    return role ? role_weight(role) : WEIGHT_ONE;
}

static void node_derive(const struct pool *pool, struct node *node) {
    uint32_t weight = node_weight(pool, node);
    if (ranked_is_in(&node->in_parent)) node->parent->wanting_weight += (uint64_t)weight - node->weight;
    node->weight = weight;
    node->weighted = node->share = node_share(pool, node);
    if (weight == WEIGHT_ONE) return;
    unsigned __int128 weighted = (unsigned __int128)node->share * WEIGHT_ONE / weight;
    node->weighted = weighted < UINT64_MAX ? (uint64_t)weighted : UINT64_MAX;
}

static void node_join(struct pool *pool, struct node *node, struct node *parent) {
    node->parent = parent;
    node->lineage = role_lineage_mask(state_role(pool->view.state, node->role)->name);
    parent->children++;
    queue_init(&node->in_stale);
    queue_push(&pool->nodes, &node->in_all);
    node->account = ledger_account(&pool->ledger, pool->view.state, node->role);
    node_derive(pool, node);
}

static void node_leave(struct node *node) {
    CHECK(node->children == 0 && !ranked_is_in(&node->in_parent));
    node->parent->children--;
    queue_remove(&node->in_stale);
    queue_remove(&node->in_all);
}

void tree_init(struct pool *pool) {
    slab_init(&pool->roles, sizeof(struct role_nodes *));
    queue_init(&pool->nodes);
    queue_init(&pool->stale_nodes);
}

static struct role_nodes *role_get(const struct pool *pool, uint32_t role) {
    struct role_nodes **found = slab_get(&pool->roles, role);
    return found ? *found : NULL;
}

/* It recurses as deep as the role's name has parts. */
static struct role_nodes *role_make(struct pool *pool, uint32_t role) {
    struct role_nodes *made = role_get(pool, role);
    if (made) return made;
    uint32_t above = state_role(pool->view.state, role)->above;
    made = pool_alloc(sizeof *made);
    made->all = (struct node){.kind = NODE_ROLE, .role = role};
    made->own = (struct node){.kind = NODE_OWN, .role = role};
    node_join(pool, &made->all, above ? &role_make(pool, above)->all : &pool->root);
    node_join(pool, &made->own, &made->all);
    *(struct role_nodes **)slab_put(&pool->roles, role) = made;
    return made;
}

void leaf_join(struct pool *pool, struct node *leaf, enum node_kind kind, uint32_t framework, uint32_t role) {
    *leaf = (struct node){.kind = kind, .role = role, .framework = framework};
    node_join(pool, leaf, &role_make(pool, role)->own);
}

void leaf_leave(struct pool *pool, struct node *leaf) {
    const struct resources_size lent = leaf->lent;
    leaf_want(leaf, false);
    leaf_lend(pool, leaf, &lent, -1);
    node_leave(leaf);
    for (struct role_nodes *r = role_get(pool, leaf->role); r && r->own.children == 0 && r->all.children == 1;) {
        struct role_nodes *above = role_get(pool, r->all.parent->role);
        node_leave(&r->own);
        node_leave(&r->all);
        slab_drop(&pool->roles, r->all.role);
        free(r);
        r = above;
    }
}

static void lively_follow(struct node *leaf) {
    uint32_t more = (uint32_t)(ranked_is_in(&leaf->in_parent) && !leaf->dry) - leaf->lively;
    for (struct node *node = leaf; more && node; node = node->parent)
        node->lively += more;
}

void leaf_dry(struct node *leaf, bool dry) {
    leaf->dry = dry;
    lively_follow(leaf);
}

void leaf_want(struct node *leaf, bool wants) {
    for (struct node *node = leaf; node->parent && ranked_is_in(&node->in_parent) != wants; node = node->parent) {
        if (wants)
            ranking_put(&node->parent->wanting, &node->in_parent, node->weighted);
        else if (node->wanting.count == 0)
            ranking_remove(&node->parent->wanting, &node->in_parent);
        else
            break;
        node->parent->wanting_weight += wants ? node->weight : -(uint64_t)node->weight;
    }
    lively_follow(leaf);
}

/* The sums wrap around, so that absurd amounts do no harm beyond a wrong share while they are lent. */
void leaf_lend(struct pool *pool, struct node *leaf, const struct resources_size *size, int sign) {
    for (struct node *node = leaf; node->parent; node = node->parent)
        for (unsigned axis = 0; axis < AXES; axis++)
            node->lent.milli[axis] = (int64_t)((uint64_t)node->lent.milli[axis] + (uint64_t)(sign * size->milli[axis]));
    node_touch(pool, leaf);
}

void tree_touch(struct pool *pool, uint32_t role, struct node *leaf) {
    struct role_nodes *nodes = leaf ? NULL : role_get(pool, role);
    if (leaf || nodes) {
        node_touch(pool, leaf ? leaf : &nodes->own);
        return;
    }
    for (const struct role *r = state_role(pool->view.state, role); r && !nodes;
         r = state_role(pool->view.state, r->above))
        nodes = role_get(pool, r->above);
    if (nodes) node_touch(pool, &nodes->all);
}

void tree_touch_all(struct pool *pool) {
    for (struct queue *q = pool->nodes.next; q != &pool->nodes; q = q->next)
        node_touch(pool, QUEUE_ENTRY(q, struct node, in_all));
}

/* ---- shares ---- */

uint64_t share_of(uint64_t part, int64_t whole) {
    unsigned __int128 share = whole > 0 ? (unsigned __int128)part * SHARE_ONE / (uint64_t)whole : 0;
    return share < SHARE_ONE << 16 ? (uint64_t)share : SHARE_ONE << 16;
}

uint64_t node_share(const struct pool *pool, const struct node *node) {
    const struct role *role = node->kind == NODE_ROLE ? state_role(pool->view.state, node->role) : NULL;
    const struct resources *used = role ? &role->used : state_holding(pool->view.state, node->framework, node->role);
    const struct resources_share dominant = resources_share(used, &pool->divisor);
    const struct resources_size size = resources_size(used);
    uint64_t part = (uint64_t)dominant.part;
    int64_t whole = dominant.whole;
    for (unsigned axis = 0; axis < AXES; axis++) { /* compared by products, so that only the largest is divided */
        uint64_t held = (uint64_t)size.milli[axis] + (uint64_t)node->lent.milli[axis];
        int64_t all = pool->divisor_size.milli[axis];
        if (node->lent.milli[axis] == 0 || all <= 0) continue;
        if (whole > 0 && (unsigned __int128)held * (uint64_t)whole <= (unsigned __int128)part * (uint64_t)all) continue;
        part = held;
        whole = all;
    }
    return share_of(part, whole);
}

void tree_settle(struct pool *pool) {
    while (!queue_empty(&pool->stale_nodes)) {
        struct node *node = QUEUE_ENTRY(pool->stale_nodes.next, struct node, in_stale);
        queue_remove(&node->in_stale);
        node_derive(pool, node);
        if (ranked_is_in(&node->in_parent) && node->in_parent.key != node->weighted)
            ranking_put(&node->parent->wanting, &node->in_parent, node->weighted);
        pool->work -= WORK_REFRESH / 2;
    }
}

static bool has_outgrown(const struct resources *a, const struct resources *b) {
    const char *name;
    int64_t milli;
    for (uint32_t i = 0; (name = resources_figure(a, i, &milli)); i++)
        if (milli - resources_amount(b, name) > milli / DRIFT) return true;
    return false;
}

/* With an exact divisor, each agent that comes or goes would reorder all nodes. */
void tree_follow_total(struct pool *pool) {
    if (!pool->total_changed) return;
    pool->total_changed = false;
    if (!has_outgrown(&pool->total, &pool->divisor) && !has_outgrown(&pool->divisor, &pool->total)) return;
    resources_copy(&pool->divisor, &pool->total);
    pool->divisor_size = resources_size(&pool->divisor);
    tree_touch_all(pool);
}

/* ---- the order ---- */

static struct node *node_after(const struct node *node) {
    struct ranked *at = NULL;
    for (; node->parent && !at; node = node->parent)
        at = ranked_next(&node->in_parent);
    return at ? RANKED_ENTRY(at, struct node, in_parent) : NULL;
}

static struct node *child_first(const struct node *node) {
    return node->wanting.count > 0 ? RANKED_ENTRY(ranking_from(&node->wanting, 0), struct node, in_parent) : NULL;
}

struct node *tree_next(const struct pool *pool, const struct node *leaf) {
    struct node *node = leaf ? node_after(leaf) : child_first(&pool->root);
    while (node && node->wanting.count > 0)
        node = child_first(node);
    return node;
}

struct node *tree_first_lively(const struct pool *pool) {
    struct node *node = child_first(&pool->root);
    while (node && (node->lively == 0 || node->wanting.count > 0))
        node = node->lively > 0 ? child_first(node) : node_after(node);
    return node;
}

struct node *tree_next_sifted(const struct pool *pool, const struct node *leaf, const struct sieve *sieve) {
    struct node *node = leaf ? node_after(leaf) : child_first(&pool->root);
    while (node) {
        bool passes = sieve_passes(pool, sieve, node);
        if (passes && node->wanting.count == 0) break;
        node = passes ? child_first(node) : node_after(node);
    }
    return node;
}

static unsigned depth_of(const struct node *node) {
    unsigned depth = 0;
    while ((node = node->parent))
        depth++;
    return depth;
}

bool leaf_poorer(const struct node *a, const struct node *b) {
    for (unsigned x = depth_of(a), y = depth_of(b); a->parent != b->parent;) {
        if (x >= y)
            a = a->parent, x--;
        else
            b = b->parent, y--;
        CHECK(a && b);
    }
    return a->weighted < b->weighted;
}

bool loan_outbids(const struct loan *loan, const struct demand *demand) {
    bool borrows = demand->shape->leaf->of_batches;
    if (!loan->leaf || bidder_of(loan->leaf)->mood != MOOD_HUNGRY || (loan->offer.revocable && !borrows)) return false;
    for (const struct account *a = loan->account; a && borrows && !loan->offer.revocable; a = a->above)
        for (const struct ledger_line *line = a->lines; line < a->lines + demand->pool->ledger.count; line++)
            if (line->guarantee && line->consumed - line->evictable < line->guarantee)
                return true; /* it would evict the task again */
    return !leaf_poorer(demand->wish.leaf, loan->leaf);
}

/* Those below a limit divide that, and not the cluster. */
uint64_t role_limit_share(const struct pool *pool, const struct account *account, uint32_t role) {
    uint64_t least = SHARE_ONE;
    if (!account || account->role != role) return least;
    for (uint32_t i = 0; i < pool->ledger.count; i++) {
        int64_t limit = account->lines[i].limit, total = resources_amount(&pool->divisor, pool->ledger.names[i]);
        if (pool->ledger.least[i] && limit < total && share_of((uint64_t)limit, total) < least)
            least = share_of((uint64_t)limit, total);
    }
    return least;
}

/* Hands `whole` down by weights. It recurses as deep as the role's name has parts. */
static uint64_t part_of(const struct pool *pool, const struct node *node, uint64_t whole, bool on_top) {
    if (!node->parent) return whole;
    uint64_t weights = node->parent->wanting_weight + (ranked_is_in(&node->in_parent) ? 0 : node->weight);
    uint64_t part = (uint64_t)((unsigned __int128)part_of(pool, node->parent, whole, on_top) * node->weight / weights);
    uint64_t room = node->kind == NODE_ROLE ? role_limit_share(pool, node->account, node->role) : SHARE_ONE;
    if (on_top) room -= node->share < room ? node->share : room;
    return part < room ? part : room;
}

uint64_t leaf_fair_share(const struct pool *pool, const struct node *leaf) {
    return part_of(pool, leaf, SHARE_ONE, false);
}

uint64_t leaf_part_of_free(const struct pool *pool, const struct node *leaf, uint64_t free_share) {
    return part_of(pool, leaf, free_share, true);
}
