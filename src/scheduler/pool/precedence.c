/* SPDX-License-Identifier: Apache-2.0
 * The demands of a role's batches stand in a fixed order: the highest priority first, and then the oldest batch. A
 * machine goes to the first that fits it.
 *
 * Thousands that are too large may stand before that one. So a leaf remembers for a few sizes how far a walk has come
 * without finding any, and the next walk begins there. */
#include "scheduler/pool/private.h"

#define NUMBER_BITS    42
#define SHORTCUT_LOOKS 8 /* that are worth a shortcut */
#define FIRST_LOOKS    16

void precedence_set(struct demand *demand, bool waits) {
    struct services_leaf *leaf = demand->shape->leaf;
    if (!waits) {
        ranking_remove(&leaf->waiting, &demand->in_waiting);
        return;
    }
    ranking_put(&leaf->waiting, &demand->in_waiting, demand->key);
    for (struct shortcut *s = leaf->shortcuts; s < leaf->shortcuts + SHORTCUTS; s++)
        if (demand->key < s->key && resources_size_within(&demand->shape->size, &s->size)) s->key = demand->key;
}

void demand_order(struct demand *demand, uint64_t number) {
    uint64_t key = (uint64_t)(BATCH_PRIORITY_MAX - demand->batch.priority) << NUMBER_BITS | number;
    if (key == demand->key) return;
    demand->key = key;
    if (ranked_is_in(&demand->in_waiting)) precedence_set(demand, true);
    if (ranked_is_in(&demand->in_seeking)) ranking_put(&demand->shape->leaf->seeking, &demand->in_seeking, key);
}

static struct ranked *walk_begin(const struct services_leaf *leaf, const struct resources_size *size) {
    uint64_t key = 0;
    for (const struct shortcut *s = leaf->shortcuts; s < leaf->shortcuts + SHORTCUTS; s++)
        if (s->key > key && resources_size_within(size, &s->size)) key = s->key;
    return ranking_from(&leaf->waiting, key);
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

/* The shortcut is made as wide as it can be, because no two machines have quite the same left. */
static void shortcut_make(struct pool *pool, struct services_leaf *leaf, const struct resources_size *size,
                          const struct ranked *end) {
    struct shortcut made = {{{INT64_MAX, INT64_MAX, INT64_MAX}}, end ? end->key : UINT64_MAX};
    for (const struct ranked *at = ranking_from(&leaf->waiting, 0); at != end; at = ranked_next(at)) {
        shortcut_narrow(&made.size, size, &RANKED_ENTRY(at, struct demand, in_waiting)->wish.size);
        pool->work -= WORK_LOOK;
    }
    leaf->shortcuts[leaf->shortcut_next++ % SHORTCUTS] = made;
}

struct demand *precedence_next(struct pool *pool, struct services_leaf *leaf, const struct demand *after,
                               const struct resources_size *size) {
    struct ranked *at = after ? ranked_next(&after->in_waiting) : walk_begin(leaf, size);
    int64_t looks = 1;
    for (; at && !resources_size_within(&RANKED_ENTRY(at, struct demand, in_waiting)->wish.size, size); looks++)
        at = ranked_next(at);
    pool->work -= looks * WORK_LOOK;
    if (!after && looks > SHORTCUT_LOOKS) shortcut_make(pool, leaf, size, at);
    return at ? RANKED_ENTRY(at, struct demand, in_waiting) : NULL;
}

struct demand *precedence_first(struct pool *pool, struct services_leaf *leaf, const struct machine *m) {
    const struct agent *agent = machine_agent(pool, m);
    struct demand *d = NULL;
    for (unsigned looks = 0; looks < FIRST_LOOKS && (d = precedence_next(pool, leaf, d, &m->total)); looks++)
        if (!bits_has(&d->shape->unmet, m->number) && !resources_need_short(&d->shape->need, &agent->total)) return d;
    return NULL;
}
