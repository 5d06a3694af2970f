/* SPDX-License-Identifier: Apache-2.0
 * The services of a role are one leaf of the tree, and its batches are another. The demands of a leaf that have equal
 * needs and constraints share one shape, which Borg calls an equivalence class. A shape caches which agents meet its
 * constraints, because that is costly to find out. Leaves and shapes live as long as something uses them. */
#ifndef CONCLAVE_SCHEDULER_POOL_SHAPES_H
#define CONCLAVE_SCHEDULER_POOL_SHAPES_H

#include "base/map.h"
#include "scheduler/pool/batch_order.h"
#include "scheduler/pool/demands.h"

struct services_leaf {
    struct node node;
    bool of_batches;
    struct leaf_demands demands; /* belongs to demands.c */
    struct leaf_order order;     /* belongs to batch_order.c */
    /* private */
    uint32_t uses; /* by shapes and allocations */
};

struct shape {
    struct services_leaf *leaf;
    struct resources_need need;
    struct resources_size size;
    struct shape_demands demands; /* belongs to demands.c */
    /* private */
    uint64_t hash, constraints;
    uint32_t uses, constraint_cost;
    struct bits meeting, excluded; /* the agents that are known to meet the constraints, and not to meet them */
    struct queue in_constrained;
};

struct shapes {               /* private */
    struct slab_table leaves; /* struct services_leaf *, by number of the inner framework */
    struct map by_hash;
    struct queue constrained; /* the shapes that have constraints */
};

/* Returns NULL if the node is of another kind. */
static inline struct services_leaf *services_of(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES ? QUEUE_ENTRY(leaf, struct services_leaf, node) : NULL;
}

static inline bool leaf_is_batches(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES && services_of(leaf)->of_batches;
}

static inline bool leaf_is_services(const struct node *leaf) {
    return leaf->kind == NODE_SERVICES && !services_of(leaf)->of_batches;
}

static inline void services_retain(struct services_leaf *leaf) {
    leaf->uses++;
}

/* Whether the agent is known not to meet the constraints. */
static inline bool shape_excludes(const struct shape *shape, uint32_t agent) {
    return shape->constraints && bits_has(&shape->excluded, agent);
}

/* Walks the leaf's shapes that have pending demands, in their turns. NULL begins, and NULL is the end. */
static inline struct shape *shape_of_leaf(const struct services_leaf *leaf, const struct shape *after) {
    struct shape_demands *next = pending_shape_after(&leaf->demands, after ? &after->demands : NULL);
    return next ? QUEUE_ENTRY(next, struct shape, demands) : NULL;
}

void shapes_init(struct pool *pool);
void shapes_done(struct pool *pool);
struct services_leaf *services_get(const struct pool *pool, uint32_t framework); /* NULL if there is none */
void services_release(struct pool *pool, struct services_leaf *leaf);
struct shape *shape_use(struct pool *pool, const struct demand_terms *terms);
void shape_release(struct pool *pool, struct shape *shape);
/* Forgets what is cached about an agent, because it has registered again. */
void shapes_forget_agent(struct pool *pool, uint32_t agent);

/* Whether the machine meets the demand's constraints, and its `rank` callback accepts it. Resources are not looked
 * at. */
enum answer demand_rank(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank);
/* The same, but the agent must also be able to hold one more task. */
enum answer demand_feasible(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank);

#endif
