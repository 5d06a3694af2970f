/* SPDX-License-Identifier: Apache-2.0
 * The services of a role are one leaf, and its demands with equal needs and constraints are one shape. Both live as
 * long as they are used. A shape keeps the verdict of its constraints on each agent, because that is costly. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"

/* ---- leaves ---- */

struct services_leaf *services_get(const struct pool *pool, uint32_t framework) {
    struct services_leaf **found = slab_get(&pool->services, framework);
    return found ? *found : NULL;
}

static struct services_leaf *services_use(struct pool *pool, uint32_t framework) {
    struct services_leaf *leaf = services_get(pool, framework);
    if (!leaf) {
        const char *role = state_framework(pool->view.state, framework)->roles[0];
        leaf = pool_alloc(sizeof *leaf);
        leaf_join(pool, &leaf->node, NODE_SERVICES, framework, state_role_by_name(pool->view.state, role)->number);
        leaf->of_batches = state_framework(pool->view.state, framework)->of_batches;
        queue_init(&leaf->shapes);
        queue_init(&leaf->seekers);
        queue_init(&leaf->in_seeking);
        *(struct services_leaf **)slab_put(&pool->services, framework) = leaf;
    }
    leaf->uses++;
    return leaf;
}

void services_release(struct pool *pool, struct services_leaf *leaf) {
    if (--leaf->uses > 0) return;
    leaf_leave(pool, &leaf->node);
    slab_drop(&pool->services, leaf->node.framework);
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
    struct shape *shape = shape_at(map_get(&pool->shapes, hash, has_terms, NULL, terms));
    if (!shape) {
        shape = pool_alloc(sizeof *shape);
        *shape = (struct shape){.leaf = services_use(pool, terms->framework),
                                .hash = hash,
                                .constraints = terms->constraints,
                                .weight = terms->weight ? terms->weight : 1,
                                .size = size};
        resources_need_raise(&shape->need, terms->need);
        queue_init(&shape->demands);
        queue_init(&shape->in_turn);
        queue_init(&shape->in_constrained);
        if (shape->constraints) queue_push(&pool->constrained, &shape->in_constrained);
        map_put(&pool->shapes, hash, (uintptr_t)shape);
    }
    shape->uses++;
    return shape;
}

void shape_release(struct pool *pool, struct shape *shape) {
    if (--shape->uses > 0) return;
    CHECK(map_drop(&pool->shapes, shape->hash, (uintptr_t)shape));
    queue_remove(&shape->in_constrained);
    services_release(pool, shape->leaf);
    resources_need_done(&shape->need);
    bits_clear(&shape->met);
    bits_clear(&shape->unmet);
    free(shape);
}

void shapes_forget_agent(struct pool *pool, uint32_t agent) {
    for (struct queue *q = pool->constrained.next; q != &pool->constrained; q = q->next, pool->work -= WORK_LOOK) {
        struct shape *shape = QUEUE_ENTRY(q, struct shape, in_constrained);
        if (!bits_drop(&shape->unmet, agent)) (void)bits_drop(&shape->met, agent);
    }
}

static enum answer shape_meets(struct pool *pool, const struct demand *demand, const struct machine *m) {
    struct shape *shape = demand->shape;
    if (!shape->constraints || bits_has(&shape->met, m->number)) return ANSWER_YES;
    if (bits_has(&shape->unmet, m->number)) return ANSWER_NO;
    if (pool->judging <= 0) return ANSWER_LATER;
    pool->judging -= WORK_JUDGE * (int64_t)shape->weight;
    bool met = demand->owner->meets(demand->ctx, machine_agent(pool, m));
    (void)bits_add(met ? &shape->met : &shape->unmet, m->number);
    return met ? ANSWER_YES : ANSWER_NO;
}

enum answer demand_suited(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank) {
    enum answer met = shape_meets(pool, demand, m);
    if (met != ANSWER_YES) return met;
    *ret_rank = demand->owner->rank(demand->ctx, machine_agent(pool, m));
    pool->work -= 3 * WORK_LOOK;
    m->passed_over |= *ret_rank == RANK_NEVER;
    return *ret_rank == RANK_NEVER ? ANSWER_NO : ANSWER_YES;
}

enum answer demand_admitted(struct pool *pool, const struct demand *demand, struct machine *m, uint64_t *ret_rank) {
    if (machine_places(pool, m) > m->berthed) return demand_suited(pool, demand, m, ret_rank);
    pool->work -= WORK_LOOK;
    m->passed_over = true;
    return ANSWER_NO;
}
