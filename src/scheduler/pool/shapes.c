/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/shapes.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

void shapes_init(struct pool *pool) {
    slab_init(&pool->shapes.leaves, sizeof(struct services_leaf *));
    queue_init(&pool->shapes.constrained);
}

void shapes_done(struct pool *pool) {
    slab_done(&pool->shapes.leaves);
    map_done(&pool->shapes.by_hash);
}

/* ---- leaves ---- */

struct services_leaf *services_get(const struct pool *pool, uint32_t framework) {
    struct services_leaf **found = slab_get(&pool->shapes.leaves, framework);
    return found ? *found : NULL;
}

static struct services_leaf *services_use(struct pool *pool, uint32_t framework) {
    struct services_leaf *leaf = services_get(pool, framework);
    if (!leaf) {
        const char *role = state_framework(pool->view.state, framework)->roles[0];
        leaf = pool_alloc(sizeof *leaf);
        leaf_join(pool, &leaf->node, NODE_SERVICES, framework, state_role_by_name(pool->view.state, role)->number);
        leaf->of_batches = state_framework(pool->view.state, framework)->of_batches;
        leaf_demands_init(&leaf->demands);
        *(struct services_leaf **)slab_put(&pool->shapes.leaves, framework) = leaf;
    }
    leaf->uses++;
    return leaf;
}

void services_release(struct pool *pool, struct services_leaf *leaf) {
    if (--leaf->uses > 0) return;
    leaf_leave(pool, &leaf->node);
    slab_drop(&pool->shapes.leaves, leaf->node.framework);
    free(leaf);
}

/* ---- shapes ---- */

static struct shape *shape_at(uint64_t value) {
    return (struct shape *)(uintptr_t)value;
}

static bool has_terms(const void *ctx, const void *key, uint64_t value) {
    const struct demand_terms *terms = key;
    const struct shape *shape = shape_at(value);
    (void)ctx;
    return shape->leaf->node.framework == terms->framework && shape->constraints == terms->constraints &&
           resources_need_equal(&shape->need, terms->need);
}

struct shape *shape_use(struct pool *pool, const struct demand_terms *terms) {
    const struct resources_size size = resources_size(&terms->need->amounts);
    const uint64_t words[] = {terms->framework, terms->constraints, hash64_of(&size, sizeof size)};
    uint64_t hash = hash64_of(words, sizeof words);
    struct shape *shape = shape_at(map_get(&pool->shapes.by_hash, hash, has_terms, NULL, terms));
    if (!shape) {
        shape = pool_alloc(sizeof *shape);
        *shape = (struct shape){.leaf = services_use(pool, terms->framework),
                                .hash = hash,
                                .constraints = terms->constraints,
                                .constraint_cost = terms->weight ? terms->weight : 1,
                                .size = size};
        resources_need_raise(&shape->need, terms->need);
        shape_demands_init(&shape->demands);
        queue_init(&shape->in_constrained);
        if (shape->constraints) queue_push(&pool->shapes.constrained, &shape->in_constrained);
        map_put(&pool->shapes.by_hash, hash, (uintptr_t)shape);
    }
    shape->uses++;
    return shape;
}

void shape_release(struct pool *pool, struct shape *shape) {
    if (--shape->uses > 0) return;
    CHECK(map_drop(&pool->shapes.by_hash, shape->hash, (uintptr_t)shape));
    queue_remove(&shape->in_constrained);
    services_release(pool, shape->leaf);
    resources_need_done(&shape->need);
    bits_clear(&shape->meeting);
    bits_clear(&shape->excluded);
    free(shape);
}

void shapes_forget_agent(struct pool *pool, uint32_t agent) {
    for (struct queue *q = pool->shapes.constrained.next; q != &pool->shapes.constrained;
         q = q->next, pool->work -= WORK_VISIT) {
        struct shape *shape = QUEUE_ENTRY(q, struct shape, in_constrained);
        if (!bits_drop(&shape->excluded, agent)) (void)bits_drop(&shape->meeting, agent);
    }
}

static enum answer shape_meets(struct pool *pool, const struct demand *demand, const struct machine *m) {
    struct shape *shape = demand->shape;
    if (!shape->constraints || bits_has(&shape->meeting, m->number)) return ANSWER_YES;
    if (bits_has(&shape->excluded, m->number)) return ANSWER_NO;
    if (pool->constraint_work <= 0) return ANSWER_LATER;
    pool->constraint_work -= WORK_CONSTRAINTS * (int64_t)shape->constraint_cost;
    bool met = demand->callbacks->meets(demand->ctx, machine_agent(pool, m));
    (void)bits_add(met ? &shape->meeting : &shape->excluded, m->number);
    return met ? ANSWER_YES : ANSWER_NO;
}

enum answer demand_rank(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank) {
    enum answer met = shape_meets(pool, demand, m);
    if (met != ANSWER_YES) return met;
    *ret_rank = demand->callbacks->rank(demand->ctx, machine_agent(pool, m));
    pool->work -= 3 * WORK_VISIT;
    if (*ret_rank == RANK_NEVER) machine_flag_set(&m->serving, SERVE_AT_TASK_LIMIT);
    return *ret_rank == RANK_NEVER ? ANSWER_NO : ANSWER_YES;
}

enum answer demand_feasible(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank) {
    if (machine_tasks_left(pool, m) > machine_nominated_tasks(&m->nominations))
        return demand_rank(pool, demand, m, ret_rank);
    pool->work -= WORK_VISIT;
    machine_flag_set(&m->serving, SERVE_AT_TASK_LIMIT);
    return ANSWER_NO;
}
