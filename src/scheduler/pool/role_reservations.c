/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/role_reservations.h"

#include "scheduler/pool/private.h"
#include "scheduler/state/stock.h"

struct taker {
    const char *role;
    uint64_t lineage;
    bool refined, shared;
};

static bool may_have(const struct taker *taker, const struct resources_part *part) {
    return resources_part_serves(part, taker->role) && (taker->refined || !part->refined_from) &&
           (taker->shared || !part->shared);
}

static void parts_add(const struct taker *taker, const struct resources *from, bool with_unreserved,
                      struct resources *ret) {
    for (uint32_t i = 0; i < resources_count(from); i++) {
        const struct resources alone = resources_alone(from, i);
        if (resources_roles_mask(&alone) & ~taker->lineage) continue;
        const struct resources_part part = resources_part(from, i);
        if ((with_unreserved || part.role) && may_have(taker, &part)) (void)resources_add(ret, &part.alone);
    }
}

static struct taker taker_of(const struct pool *pool, const struct node *leaf) {
    const struct role *role = state_role(pool->view.state, leaf->role);
    const struct framework *f = leaf->kind == NODE_CLIENT ? state_framework(pool->view.state, leaf->framework) : NULL;
    return (struct taker){role ? role->name : "*", leaf->lineage, !f || framework_can(f, CAP_RESERVATION_REFINEMENT),
                          f && framework_can(f, CAP_SHARED_RESOURCES)};
}

void shared_volumes_add(const struct pool *pool, const struct node *leaf, const struct machine *m,
                        struct resources *offer) {
    const struct taker taker = taker_of(pool, leaf);
    const struct resources *stock = &machine_agent(pool, m)->stock;
    for (uint32_t i = 0; taker.shared && i < resources_count(stock); i++) {
        const struct resources_part part = resources_part(stock, i);
        if (part.shared && may_have(&taker, &part) && !resources_contains(offer, &part.alone))
            (void)resources_add(offer, &part.alone);
    }
}

const struct resources *leaf_view(const struct pool *pool, const struct node *leaf, const struct machine *m,
                                  const struct resources *free_now, enum resource_scope scope,
                                  struct resources *scratch) {
    bool as_it_is = scope == ALL_RESOURCES && (free_now == &m->free || !resources_have_reserved(free_now));
    if (as_it_is && !(m->reserved_roles & leaf->lineage)) return free_now;
    const struct taker taker = taker_of(pool, leaf);
    parts_add(&taker, &m->reserved, false, scratch);
    if (as_it_is && resources_empty(scratch)) return free_now;
    parts_add(&taker, free_now, scope == ALL_RESOURCES, scratch);
    return scratch;
}

bool shape_fits(const struct pool *pool, const struct shape *shape, const struct machine *m,
                const struct resources *free_now, const struct resources_size *size, enum resource_scope scope) {
    if (!m->reserved_roles)
        return resources_size_within(&shape->size, size) && !resources_need_short(&shape->need, free_now);
    struct resources scratch = {0};
    const struct resources *view = leaf_view(pool, &shape->leaf->node, m, free_now, scope, &scratch);
    bool fits =
        (view != free_now || resources_size_within(&shape->size, size)) && !resources_need_short(&shape->need, view);
    resources_done(&scratch);
    return fits;
}

/* ---- quotas: a reservation counts from when it is made, so to use it takes no headroom ---- */

bool leaf_has_reservations(const struct pool *pool, const struct node *leaf) {
    const struct role *role = state_role(pool->view.state, leaf->role);
    while (role && resources_empty(&role->reserved))
        role = state_role(pool->view.state, role->above);
    return role != NULL;
}

void reserved_replace(struct resources *r, const struct resources *like) {
    struct resources reserved = {0}, unreserved = {0};
    resources_split(r, &reserved);
    resources_copy(&unreserved, like);
    resources_split(&unreserved, &reserved);
    (void)resources_add(r, &reserved);
    resources_done(&reserved);
    resources_done(&unreserved);
}
