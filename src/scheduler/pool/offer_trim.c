/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/offer_trim.h"

#include "scheduler/pool/private.h"

#define PARTS_MAX 16 /* One machine is divided into at most so many offers. */
/* Before its first launch, a framework is offered a whole machine up to so many times its share. */
#define UNKNOWN_SPAN 2

/* Returns what the amount would add to a share, if tasks of the size `task` took all that they can of it. */
static uint64_t share_added(const struct pool *pool, const struct resources_size *size,
                            const struct resources_size *task) {
    const struct resources_size *unit = task->milli[AXIS_PROCESSORS] || task->milli[AXIS_MEMORY] ? task : size;
    unsigned __int128 tasks = UINT32_MAX, most = 0;
    for (unsigned axis = 0; axis < AXES; axis++)
        if (unit->milli[axis] && (uint64_t)(size->milli[axis] / unit->milli[axis]) < tasks)
            tasks = (uint64_t)(size->milli[axis] / unit->milli[axis]);
    for (unsigned axis = 0; axis < AXES; axis++) {
        uint64_t total = (uint64_t)tree_divisor_size(&pool->tree)->milli[axis];
        unsigned __int128 share = total ? tasks * (uint64_t)unit->milli[axis] * SHARE_ONE / total : 0;
        if (share > most) most = share;
    }
    return most < SHARE_ONE ? (uint64_t)most : SHARE_ONE;
}

/* Roles at a limit leave their shares to the others, who then lack nothing of their own although much is free. */
static uint64_t part_of_free(const struct pool *pool, const struct node *leaf, const struct resources_size *task) {
    struct resources_size offerable;
    for (unsigned axis = 0; axis < AXES; axis++)
        offerable.milli[axis] = machines_offerable_milli(&pool->machines)[axis] < INT64_MAX
                                    ? (int64_t)machines_offerable_milli(&pool->machines)[axis]
                                    : INT64_MAX;
    return leaf_part_of_free(pool, leaf, share_added(pool, &offerable, task));
}

bool offer_trim(const struct pool *pool, const struct client *client, const struct machine *m, struct resources *ret) {
    const struct resources_size task = resources_size(&client->largest);
    uint64_t fair = leaf_fair_share(pool, &client->node), share = client->node.share;
    uint64_t whole = share_added(pool, &m->size, &task), least = share_added(pool, &m->total, &task) / PARTS_MAX;
    uint64_t lacks = fair > share + least ? fair - share : least;
    if (resources_empty(&client->largest) && whole <= UNKNOWN_SPAN * fair) return false;
    uint64_t part = lacks < whole ? part_of_free(pool, &client->node, &task) : 0;
    if (part > lacks) lacks = part;
    if (lacks >= whole) return false;
    struct resources unit = {0};
    resources_copy(&unit, &client->largest);
    if (client->request.need) resources_raise(&unit, &client->request.need->amounts);
    /* Take slightly less, so that rounding does not add a whole task. */
    resources_fraction(&m->free, (struct resources_share){(int64_t)(lacks - lacks / 1024), (int64_t)whole}, &unit, ret);
    resources_done(&unit);
    const struct resources_size kept = resources_size(ret);
    struct resources_size rest;
    for (unsigned axis = 0; axis < AXES; axis++)
        rest.milli[axis] = m->size.milli[axis] - kept.milli[axis];
    return resources_worth_offering(ret) && rest.milli[AXIS_PROCESSORS] > 0 && rest.milli[AXIS_MEMORY] > 0 &&
           (!client->request.need || !resources_need_short(client->request.need, ret));
}
