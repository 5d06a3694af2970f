/* SPDX-License-Identifier: Apache-2.0
 * The tree of roles, which is Mesos' hierarchical DRF sorter. Its leaves compete for resources: a framework in one
 * role, the services and jobs of a role, or the batches of a role. A leaf is active while it wants resources.
 *
 * The order is dominant resource fairness (Ghodsi et al., NSDI 2011) at each level, with the share of a role divided
 * by its weight. Of two equal shares, the one that has been active for longer comes first. */
#ifndef CONCLAVE_SCHEDULER_POOL_TREE_H
#define CONCLAVE_SCHEDULER_POOL_TREE_H

#include "base/ranking.h"
#include "base/slab.h"
#include "scheduler/pool/ledger.h"
#include "scheduler/pool/pool.h"
#include "wire/resources_use.h"

#define SHARE_ONE (UINT64_C(1) << 40) /* the share of the whole cluster */

struct prefilter;

enum node_kind {
    NODE_ROLE,    /* A role with the roles below it. The root is role 0. */
    NODE_OWN,     /* The leaves of exactly that role. Like a/. in Mesos, they compete with a/b as one. */
    NODE_CLIENT,  /* A framework in one role (clients.h). */
    NODE_SERVICES /* The services and jobs of a role, or its batches (shapes.h). */
};

struct node {
    enum node_kind kind;
    uint32_t role, framework; /* numbers; `framework` is ALL_FRAMEWORKS unless the node is a leaf */
    uint64_t lineage;         /* role_lineage_mask of the role */
    uint64_t share;           /* the dominant share, as a part of SHARE_ONE */
    uint32_t weight;          /* WEIGHT_ONE unless it is a NODE_ROLE */
    struct account *account;  /* of its role, or of the nearest role above; NULL if none has a quota */
    bool at_quota;            /* A client whose headroom is too small for any offer. It waits in quota_waiters.c. */
    /* private */
    struct node *parent;
    uint32_t children;
    uint32_t eligible;               /* the leaves here and below that are active and not at their quota */
    struct ranking active_children;  /* those with an active leaf, the lowest weighted share first */
    uint64_t active_weight;          /* the sum of their weights */
    struct ranked in_parent;         /* its key is `weighted` */
    uint64_t weighted;               /* `share` divided by the weight */
    struct resources_size allocated; /* what its offers and launches add to its share */
    struct queue in_stale, in_all;
};

struct role_tree { /* private */
    struct node root;
    struct slab_table nodes_by_role; /* struct role_nodes * */
    struct queue all_nodes, stale_nodes;
    struct resources divisor;
    struct resources_size divisor_size;
    bool total_changed;
};

/* All shares are divided by this: the total of the cluster when it last moved by 1 %. */
static inline const struct resources *tree_divisor(const struct role_tree *tree) {
    return &tree->divisor;
}

static inline const struct resources_size *tree_divisor_size(const struct role_tree *tree) {
    return &tree->divisor_size;
}

static inline void tree_total_changed(struct role_tree *tree) {
    tree->total_changed = true;
}

/* Whether a leaf at or below the node is active and not at its quota. */
static inline bool node_has_eligible(const struct node *node) {
    return node->eligible > 0;
}

/* Returns NULL for the root. */
static inline const struct node *node_above(const struct node *node) {
    return node->parent;
}

/* Returns what the offers and launches at and below the node hold. */
static inline const struct resources_size *node_allocated(const struct node *node) {
    return &node->allocated;
}

void tree_init(struct pool *pool);
void tree_done(struct pool *pool);

/* ---- changes ---- */

void leaf_join(struct pool *pool, struct node *leaf, enum node_kind kind, uint32_t framework, uint32_t role);
void leaf_leave(struct pool *pool, struct node *leaf);
void leaf_set_active(struct node *leaf, bool is_active);
void leaf_set_at_quota(struct node *leaf, bool at_quota);
/* Counts an allocation for the leaf's share if `sign` is 1, and takes it back if `sign` is -1. */
void leaf_allocate(struct pool *pool, struct node *leaf, const struct resources_size *size, int sign);
/* Marks shares as stale, because the role's tasks have changed. The leaf may be NULL. */
void tree_invalidate(struct pool *pool, uint32_t role, struct node *leaf);
void tree_invalidate_all(struct pool *pool);
/* Derives the stale shares anew, and restores the order. */
void tree_refresh(struct pool *pool);
/* Renews the divisor if the total has moved away from it. */
void tree_follow_total(struct pool *pool);

/* ---- walks: each begins with NULL, and returns NULL at the end ---- */

/* Walks all nodes but the root, in no particular order. */
struct node *tree_node_after(const struct pool *pool, const struct node *after);
/* Walks the active leaves in the fair order. */
struct node *tree_next(const struct pool *pool, const struct node *leaf);
/* Does the same, but enters only the branches that pass the prefilter. */
struct node *tree_next_filtered(const struct pool *pool, const struct node *leaf, const struct prefilter *prefilter);
/* Returns the first leaf in the fair order that is not at its quota, or NULL. */
struct node *tree_first_eligible(const struct pool *pool);

/* ---- shares ---- */

const char *leaf_role(const struct pool *pool, const struct node *leaf);
uint64_t share_of(uint64_t part, int64_t whole);
/* These two derive the values of node.share and node.weight. */
uint64_t node_share(const struct pool *pool, const struct node *node);
uint32_t node_weight(const struct pool *pool, const struct node *node);
/* Returns the share that the role's own limit allows. `account` is its own, or the nearest above. */
uint64_t role_limit_share(const struct pool *pool, const struct account *account, uint32_t role);
/* Whether a has the lower weighted share at the level where the paths to the two leaves part. */
bool leaf_has_lower_share(const struct node *a, const struct node *b);
/* Returns the share that the leaf would have if the active nodes divided the cluster by their weights. */
uint64_t leaf_fair_share(const struct pool *pool, const struct node *leaf);
/* Returns what it would get on top if they divided `free_share` by their weights, within their limits. */
uint64_t leaf_part_of_free(const struct pool *pool, const struct node *leaf, uint64_t free_share);

#endif
