/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/role_machines.h"

#include "scheduler/pool/private.h"
#include "scheduler/state/holdings.h"
#include "wire/resources_reserved.h"

void role_machines_init(struct pool *pool) {
    slab_init(&pool->role_machines.lists_by_role, sizeof(struct queue));
}

void role_machines_done(struct pool *pool) {
    slab_done(&pool->role_machines.lists_by_role);
}

void role_machines_leave(struct pool *pool, struct machine *m) {
    if (!m->role_list.listed_role) return;
    queue_remove(&m->role_list.in_role_list);
    if (queue_empty(slab_get(&pool->role_machines.lists_by_role, m->role_list.listed_role)))
        slab_drop(&pool->role_machines.lists_by_role, m->role_list.listed_role);
    m->role_list.listed_role = 0;
}

static const struct role *first_reserving_role(const struct pool *pool, const struct machine *m) {
    for (uint32_t i = 0; i < resources_count(&m->reserved); i++) {
        const struct resources alone = resources_alone(&m->reserved, i);
        if (resources_reserved_worth_offering(&alone))
            return state_role_by_name(pool->view.state, resources_part(&m->reserved, i).role);
    }
    return NULL;
}

void role_machines_follow(struct pool *pool, struct machine *m) {
    bool both = machine_is_offerable_to_all(m) && resources_reserved_worth_offering(&m->reserved);
    if (!both) role_machines_leave(pool, m);
    const struct role *role = both && !m->role_list.listed_role ? first_reserving_role(pool, m) : NULL;
    if (!role) return;
    struct queue *list = slab_get(&pool->role_machines.lists_by_role, role->number);
    if (!list) queue_init(list = slab_put(&pool->role_machines.lists_by_role, role->number));
    queue_push(list, &m->role_list.in_role_list);
    m->role_list.listed_role = role->number;
}

uint32_t role_machines_take(struct pool *pool, struct bits *agents) {
    if (slab_count(&pool->role_machines.lists_by_role) == 0) return 0;
    tree_refresh(pool);
    const struct node *leaf = tree_first_eligible(pool);
    struct queue *list = leaf && client_of(leaf) ? slab_get(&pool->role_machines.lists_by_role, leaf->role) : NULL;
    if (!list) return 0;
    struct machine *m = QUEUE_ENTRY(list->next, struct machine, role_list.in_role_list);
    queue_remove(&m->role_list.in_role_list); /* It may have been served already, and must not hide the others then. */
    queue_push(list, &m->role_list.in_role_list);
    return bits_drop(agents, m->number) ? m->number : 0;
}
