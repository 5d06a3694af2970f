/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/batch_order.h"

#include "scheduler/pool/private.h"

#define NUMBER_BITS     42
#define SHORTCUT_VISITS 8 /* A walk that skips more demands than this leaves a shortcut. */
#define FIRST_VISITS    16

void batch_order_set(struct demand *demand, bool waits) {
    struct services_leaf *leaf = demand->shape->leaf;
    if (!waits) {
        ranking_remove(&leaf->order.ordered, &demand->order.in_order);
        return;
    }
    ranking_put(&leaf->order.ordered, &demand->order.in_order, demand->order.order_key);
    for (struct shortcut *s = leaf->order.shortcuts; s < leaf->order.shortcuts + SHORTCUTS; s++)
        if (demand->order.order_key < s->key && resources_size_within(&demand->shape->size, &s->size))
            s->key = demand->order.order_key;
}

bool batch_order_renumber(struct demand *demand, uint64_t number) {
    uint64_t key = (uint64_t)(BATCH_PRIORITY_MAX - demand->batch.priority) << NUMBER_BITS | number;
    if (key == demand->order.order_key) return false;
    demand->order.order_key = key;
    if (ranked_is_in(&demand->order.in_order)) batch_order_set(demand, true);
    return true;
}

static struct ranked *walk_begin(const struct services_leaf *leaf, const struct resources_size *size) {
    uint64_t key = 0;
    for (const struct shortcut *s = leaf->order.shortcuts; s < leaf->order.shortcuts + SHORTCUTS; s++)
        if (s->key > key && resources_size_within(size, &s->size)) key = s->key;
    return ranking_from(&leaf->order.ordered, key);
}

/* Narrows `wide` so that it still covers `size` and not `misfit`. It does so where the misfit is furthest off. */
static void shortcut_narrow(struct resources_size *wide, const struct resources_size *size,
                            const struct resources_size *misfit) {
    unsigned worst = AXES;
    if (!resources_size_within(misfit, wide)) return;
    for (unsigned axis = 0; axis < AXES; axis++) {
        if (misfit->milli[axis] <= size->milli[axis]) continue;
        if (worst == AXES ||
            (__int128)misfit->milli[axis] * size->milli[worst] > (__int128)misfit->milli[worst] * size->milli[axis])
            worst = axis;
    }
    if (worst < AXES) wide->milli[worst] = misfit->milli[worst] - 1;
}

/* The shortcut is made as wide as it can be, because no two machines have exactly the same free. */
static void shortcut_make(struct pool *pool, struct services_leaf *leaf, const struct resources_size *size,
                          const struct ranked *end) {
    struct shortcut made = {{{INT64_MAX, INT64_MAX, INT64_MAX}}, end ? end->key : UINT64_MAX};
    for (const struct ranked *at = ranking_from(&leaf->order.ordered, 0); at != end; at = ranked_next(at)) {
        shortcut_narrow(&made.size, size, &RANKED_ENTRY(at, struct demand, order.in_order)->request.size);
        pool->work -= WORK_VISIT;
    }
    leaf->order.shortcuts[leaf->order.shortcut_next++ % SHORTCUTS] = made;
}

struct demand *batch_order_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                                const struct resources_size *size) {
    struct ranked *at = after ? ranked_next(&after->order.in_order) : walk_begin(leaf, size);
    int64_t visits = 1;
    for (; at && !resources_size_within(&RANKED_ENTRY(at, struct demand, order.in_order)->request.size, size); visits++)
        at = ranked_next(at);
    pool->work -= visits * WORK_VISIT;
    if (!after && visits > SHORTCUT_VISITS) shortcut_make(pool, leaf, size, at);
    return at ? RANKED_ENTRY(at, struct demand, order.in_order) : NULL;
}

struct demand *batch_order_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct demand *d = NULL;
    for (unsigned visits = 0; visits < FIRST_VISITS && (d = batch_order_next(pool, leaf, d, &m->total)); visits++)
        if (!shape_excludes(d->shape, m->number) && !resources_need_short(&d->shape->need, &agent->total)) return d;
    return NULL;
}
