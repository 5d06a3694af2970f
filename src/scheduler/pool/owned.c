/* SPDX-License-Identifier: Apache-2.0
 * Says which woken machine is served next. If the poorest framework has a reservation on one, it is that one. The
 * framework then gets its reservation and the free rest in one offer. On another machine it would take the rest beside
 * somebody else's reservation, and each of them would need two offers.
 *
 * This changes the order of machines, and never whose turn it is. So the lists of the roles are only hints. A machine
 * is in the list of one role, for as long as both its reserved and its unreserved resources are worth an offer. */
#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

void owned_leave(struct pool *pool, struct machine *m) {
    if (!m->owner) return;
    queue_remove(&m->in_owned);
    if (queue_empty(slab_get(&pool->owned, m->owner))) slab_drop(&pool->owned, m->owner);
    m->owner = 0;
}

static const struct role *first_owner(const struct pool *pool, const struct machine *m) {
    for (uint32_t i = 0; i < resources_count(&m->reserved); i++) {
        const struct resources alone = resources_alone(&m->reserved, i);
        if (resources_reserved_worth_offering(&alone))
            return state_role_by_name(pool->view.state, resources_part(&m->reserved, i).role);
    }
    return NULL;
}

void owned_follow(struct pool *pool, struct machine *m) {
    bool both = m->open_to_all && resources_reserved_worth_offering(&m->reserved);
    if (!both) owned_leave(pool, m);
    const struct role *role = both && !m->owner ? first_owner(pool, m) : NULL;
    if (!role) return;
    struct queue *list = slab_get(&pool->owned, role->number);
    if (!list) queue_init(list = slab_put(&pool->owned, role->number));
    queue_push(list, &m->in_owned);
    m->owner = role->number;
}

uint32_t owned_take(struct pool *pool) {
    if (slab_count(&pool->owned) == 0) return 0;
    tree_settle(pool);
    const struct node *leaf = tree_first_lively(pool);
    struct queue *list = leaf && bidder_of(leaf) ? slab_get(&pool->owned, leaf->role) : NULL;
    if (!list) return 0;
    struct machine *m = QUEUE_ENTRY(list->next, struct machine, in_owned);
    queue_remove(&m->in_owned); /* it may have been served already, and must not hide the others then */
    queue_push(list, &m->in_owned);
    return bits_drop(&pool->woken, m->number) ? m->number : 0;
}
