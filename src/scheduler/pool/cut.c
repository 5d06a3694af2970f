/* SPDX-License-Identifier: Apache-2.0
 * An offer of a whole machine can be many times a framework's fair share, and nothing takes the tasks back. So while a
 * rival could use the same machine, an offer is cut to what the framework lacks of its share, or to its share of all
 * that is free if that is more. It is never cut below the framework's largest task, and after a declined cut offer the
 * next is whole. */
#include "scheduler/pool/private.h"

#define PIECES_MAX   16 /* into which one machine is cut */
#define UNKNOWN_SPAN 2  /* times its share that a framework is offered whole before its first launch */

/* Returns what the amount would add to a share, if tasks of the size `task` took all that they can of it. */
static uint64_t worth(const struct pool *pool, const struct resources_size *size, const struct resources_size *task) {
    const struct resources_size *unit = task->milli[AXIS_PROCESSORS] || task->milli[AXIS_MEMORY] ? task : size;
    unsigned __int128 tasks = UINT32_MAX, most = 0;
    for (unsigned axis = 0; axis < AXES; axis++)
        if (unit->milli[axis] && (uint64_t)(size->milli[axis] / unit->milli[axis]) < tasks)
            tasks = (uint64_t)(size->milli[axis] / unit->milli[axis]);
    for (unsigned axis = 0; axis < AXES; axis++) {
        uint64_t total = (uint64_t)pool->divisor_size.milli[axis];
        unsigned __int128 share = total ? tasks * (uint64_t)unit->milli[axis] * SHARE_ONE / total : 0;
        if (share > most) most = share;
    }
    return most < SHARE_ONE ? (uint64_t)most : SHARE_ONE;
}

/* Those at a limit leave their shares to the others, who then lack nothing although much is free. */
static uint64_t part_of_free(const struct pool *pool, const struct node *leaf, const struct resources_size *task) {
    struct resources_size open;
    for (unsigned axis = 0; axis < AXES; axis++)
        open.milli[axis] = pool->open_milli[axis] < INT64_MAX ? (int64_t)pool->open_milli[axis] : INT64_MAX;
    return leaf_part_of_free(pool, leaf, worth(pool, &open, task));
}

bool offer_cut(const struct pool *pool, const struct bidder *bidder, const struct machine *m, struct resources *ret) {
    const struct resources_size task = resources_size(&bidder->largest);
    uint64_t fair = leaf_fair_share(pool, &bidder->node), share = bidder->node.share;
    uint64_t whole = worth(pool, &m->size, &task), least = worth(pool, &m->total, &task) / PIECES_MAX;
    uint64_t lacks = fair > share + least ? fair - share : least;
    if (resources_empty(&bidder->largest) && whole <= UNKNOWN_SPAN * fair) return false;
    uint64_t part = lacks < whole ? part_of_free(pool, &bidder->node, &task) : 0;
    if (part > lacks) lacks = part;
    if (lacks >= whole) return false;
    struct resources unit = {0};
    resources_copy(&unit, &bidder->largest);
    if (bidder->wish.need) resources_raise(&unit, &bidder->wish.need->amounts);
    /* A hair less, so that rounding does not add a whole task. */
    resources_cut(&m->free, (struct resources_share){(int64_t)(lacks - lacks / 1024), (int64_t)whole}, &unit, ret);
    resources_done(&unit);
    const struct resources_size cut = resources_size(ret);
    struct resources_size rest;
    for (unsigned axis = 0; axis < AXES; axis++)
        rest.milli[axis] = m->size.milli[axis] - cut.milli[axis];
    return resources_worth_offering(ret) && rest.milli[AXIS_PROCESSORS] > 0 && rest.milli[AXIS_MEMORY] > 0 &&
           (!bidder->wish.need || !resources_need_short(bidder->wish.need, ret));
}
