/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/tree.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/prefilter.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

#define DRIFT 100 /* The divisor is renewed when the total has moved by one part in so many. */

struct role_nodes {
    struct node all, own;
};

static void node_invalidate(struct pool *pool, struct node *node) {
    for (; node->parent && queue_empty(&node->in_stale); node = node->parent)
        queue_push(&pool->tree.stale_nodes, &node->in_stale);
}

uint32_t node_weight(const struct pool *pool, const struct node *node) {
    const struct role *role = node->kind == NODE_ROLE ? state_role(pool->view.state, node->role) : NULL;
    return role ? role_weight(role) : WEIGHT_ONE;
}

static void node_derive(const struct pool *pool, struct node *node) {
    uint32_t weight = node_weight(pool, node);
    if (ranked_is_in(&node->in_parent)) node->parent->active_weight += (uint64_t)weight - node->weight;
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
    queue_push(&pool->tree.all_nodes, &node->in_all);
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
    slab_init(&pool->tree.nodes_by_role, sizeof(struct role_nodes *));
    queue_init(&pool->tree.all_nodes);
    queue_init(&pool->tree.stale_nodes);
}

void tree_done(struct pool *pool) {
    slab_done(&pool->tree.nodes_by_role);
    resources_done(&pool->tree.divisor);
}

static struct role_nodes *role_get(const struct pool *pool, uint32_t role) {
    struct role_nodes **found = slab_get(&pool->tree.nodes_by_role, role);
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
    node_join(pool, &made->all, above ? &role_make(pool, above)->all : &pool->tree.root);
    node_join(pool, &made->own, &made->all);
    *(struct role_nodes **)slab_put(&pool->tree.nodes_by_role, role) = made;
    return made;
}

void leaf_join(struct pool *pool, struct node *leaf, enum node_kind kind, uint32_t framework, uint32_t role) {
    *leaf = (struct node){.kind = kind, .role = role, .framework = framework};
    node_join(pool, leaf, &role_make(pool, role)->own);
}

void leaf_leave(struct pool *pool, struct node *leaf) {
    const struct resources_size allocated = leaf->allocated;
    leaf_set_active(leaf, false);
    leaf_allocate(pool, leaf, &allocated, -1);
    node_leave(leaf);
    for (struct role_nodes *r = role_get(pool, leaf->role); r && r->own.children == 0 && r->all.children == 1;) {
        struct role_nodes *above = role_get(pool, r->all.parent->role);
        node_leave(&r->own);
        node_leave(&r->all);
        slab_drop(&pool->tree.nodes_by_role, r->all.role);
        free(r);
        r = above;
    }
}

static void eligible_follow(struct node *leaf) {
    uint32_t more = (uint32_t)(ranked_is_in(&leaf->in_parent) && !leaf->at_quota) - leaf->eligible;
    for (struct node *node = leaf; more && node; node = node->parent)
        node->eligible += more;
}

void leaf_set_at_quota(struct node *leaf, bool at_quota) {
    leaf->at_quota = at_quota;
    eligible_follow(leaf);
}

void leaf_set_active(struct node *leaf, bool is_active) {
    for (struct node *node = leaf; node->parent && ranked_is_in(&node->in_parent) != is_active; node = node->parent) {
        if (is_active)
            ranking_put(&node->parent->active_children, &node->in_parent, node->weighted);
        else if (node->active_children.count == 0)
            ranking_remove(&node->parent->active_children, &node->in_parent);
        else
            break;
        node->parent->active_weight += is_active ? node->weight : -(uint64_t)node->weight;
    }
    eligible_follow(leaf);
}

/* The sums wrap around, so that absurd amounts do no harm beyond a wrong share while they are allocated. */
void leaf_allocate(struct pool *pool, struct node *leaf, const struct resources_size *size, int sign) {
    for (struct node *node = leaf; node->parent; node = node->parent)
        for (unsigned axis = 0; axis < AXES; axis++)
            node->allocated.milli[axis] =
                (int64_t)((uint64_t)node->allocated.milli[axis] + (uint64_t)(sign * size->milli[axis]));
    node_invalidate(pool, leaf);
}

void tree_invalidate(struct pool *pool, uint32_t role, struct node *leaf) {
    struct role_nodes *nodes = leaf ? NULL : role_get(pool, role);
    if (leaf || nodes) {
        node_invalidate(pool, leaf ? leaf : &nodes->own);
        return;
    }
    for (const struct role *r = state_role(pool->view.state, role); r && !nodes;
         r = state_role(pool->view.state, r->above))
        nodes = role_get(pool, r->above);
    if (nodes) node_invalidate(pool, &nodes->all);
}

void tree_invalidate_all(struct pool *pool) {
    for (struct queue *q = pool->tree.all_nodes.next; q != &pool->tree.all_nodes; q = q->next)
        node_invalidate(pool, QUEUE_ENTRY(q, struct node, in_all));
}

const char *leaf_role(const struct pool *pool, const struct node *leaf) {
    const struct role *role = state_role(pool->view.state, leaf->role);
    return role ? role->name : "*";
}

struct node *tree_node_after(const struct pool *pool, const struct node *after) {
    const struct queue *next = after ? after->in_all.next : pool->tree.all_nodes.next;
    return next != &pool->tree.all_nodes ? QUEUE_ENTRY(next, struct node, in_all) : NULL;
}

/* ---- shares ---- */

uint64_t share_of(uint64_t part, int64_t whole) {
    unsigned __int128 share = whole > 0 ? (unsigned __int128)part * SHARE_ONE / (uint64_t)whole : 0;
    return share < SHARE_ONE << 16 ? (uint64_t)share : SHARE_ONE << 16;
}

uint64_t node_share(const struct pool *pool, const struct node *node) {
    const struct role *role = node->kind == NODE_ROLE ? state_role(pool->view.state, node->role) : NULL;
    const struct resources *used = role ? &role->used : state_holding(pool->view.state, node->framework, node->role);
    const struct resources_share dominant = resources_share(used, &pool->tree.divisor);
    const struct resources_size size = resources_size(used);
    uint64_t part = (uint64_t)dominant.part;
    int64_t whole = dominant.whole;
    /* Products are compared, so that only the largest share needs a division. */
    for (unsigned axis = 0; axis < AXES; axis++) {
        uint64_t held = (uint64_t)size.milli[axis] + (uint64_t)node->allocated.milli[axis];
        int64_t all = pool->tree.divisor_size.milli[axis];
        if (node->allocated.milli[axis] == 0 || all <= 0) continue;
        if (whole > 0 && (unsigned __int128)held * (uint64_t)whole <= (unsigned __int128)part * (uint64_t)all) continue;
        part = held;
        whole = all;
    }
    return share_of(part, whole);
}

void tree_refresh(struct pool *pool) {
    while (!queue_empty(&pool->tree.stale_nodes)) {
        struct node *node = QUEUE_ENTRY(pool->tree.stale_nodes.next, struct node, in_stale);
        queue_remove(&node->in_stale);
        node_derive(pool, node);
        if (ranked_is_in(&node->in_parent) && node->in_parent.key != node->weighted)
            ranking_put(&node->parent->active_children, &node->in_parent, node->weighted);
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
    if (!pool->tree.total_changed) return;
    pool->tree.total_changed = false;
    if (!has_outgrown(machines_total(&pool->machines), &pool->tree.divisor) &&
        !has_outgrown(&pool->tree.divisor, machines_total(&pool->machines)))
        return;
    resources_copy(&pool->tree.divisor, machines_total(&pool->machines));
    pool->tree.divisor_size = resources_size(&pool->tree.divisor);
    tree_invalidate_all(pool);
}

/* ---- the order ---- */

static struct node *node_after(const struct node *node) {
    struct ranked *at = NULL;
    for (; node->parent && !at; node = node->parent)
        at = ranked_next(&node->in_parent);
    return at ? RANKED_ENTRY(at, struct node, in_parent) : NULL;
}

static struct node *child_first(const struct node *node) {
    return node->active_children.count > 0
               ? RANKED_ENTRY(ranking_from(&node->active_children, 0), struct node, in_parent)
               : NULL;
}

struct node *tree_next(const struct pool *pool, const struct node *leaf) {
    struct node *node = leaf ? node_after(leaf) : child_first(&pool->tree.root);
    while (node && node->active_children.count > 0)
        node = child_first(node);
    return node;
}

struct node *tree_first_eligible(const struct pool *pool) {
    struct node *node = child_first(&pool->tree.root);
    while (node && (node->eligible == 0 || node->active_children.count > 0))
        node = node->eligible > 0 ? child_first(node) : node_after(node);
    return node;
}

struct node *tree_next_filtered(const struct pool *pool, const struct node *leaf, const struct prefilter *prefilter) {
    struct node *node = leaf ? node_after(leaf) : child_first(&pool->tree.root);
    while (node) {
        bool passes = prefilter_passes(pool, prefilter, node);
        if (passes && node->active_children.count == 0) break;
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

bool leaf_has_lower_share(const struct node *a, const struct node *b) {
    for (unsigned x = depth_of(a), y = depth_of(b); a->parent != b->parent;) {
        if (x >= y)
            a = a->parent, x--;
        else
            b = b->parent, y--;
        CHECK(a && b);
    }
    return a->weighted < b->weighted;
}

/* The roles below a limit divide that limit, and not the cluster. */
uint64_t role_limit_share(const struct pool *pool, const struct account *account, uint32_t role) {
    uint64_t least = SHARE_ONE;
    if (!account || account->role != role) return least;
    for (uint32_t i = 0; i < pool->ledger.count; i++) {
        int64_t limit = account->lines[i].limit, total = resources_amount(&pool->tree.divisor, pool->ledger.names[i]);
        if (pool->ledger.least[i] && limit < total && share_of((uint64_t)limit, total) < least)
            least = share_of((uint64_t)limit, total);
    }
    return least;
}

/* Hands `whole` down by weights. It recurses as deep as the role's name has parts. */
static uint64_t part_of(const struct pool *pool, const struct node *node, uint64_t whole, bool on_top) {
    if (!node->parent) return whole;
    uint64_t weights = node->parent->active_weight + (ranked_is_in(&node->in_parent) ? 0 : node->weight);
    uint64_t part = (uint64_t)((unsigned __int128)part_of(pool, node->parent, whole, on_top) * node->weight / weights);
    uint64_t most = node->kind == NODE_ROLE ? role_limit_share(pool, node->account, node->role) : SHARE_ONE;
    if (on_top) most -= node->share < most ? node->share : most;
    return part < most ? part : most;
}

uint64_t leaf_fair_share(const struct pool *pool, const struct node *leaf) {
    return part_of(pool, leaf, SHARE_ONE, false);
}

uint64_t leaf_part_of_free(const struct pool *pool, const struct node *leaf, uint64_t free_share) {
    return part_of(pool, leaf, free_share, true);
}
