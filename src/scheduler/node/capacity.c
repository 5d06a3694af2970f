/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/capacity.h"

#include "wire/resources_reserved.h"

static void take_over(struct resources *ret, struct resources *sum) {
    resources_done(ret);
    *ret = *sum;
    *sum = (struct resources){0};
}

void capacity_tick(struct capacity *c, const struct state *state, uint32_t piece) {
    const struct agent *a = NULL;
    for (; c->adding && piece > 0 && (a = state_agent_next(state, c->last)); piece--) {
        c->last = a->number;
        if (a->status != AGENT_ACTIVE) continue;
        resources_sum_add(&c->next_total, &a->total);
        resources_sum_add(&c->next_used, &a->used);
        for (uint32_t i = 0; i < resources_count(&a->stock); i++) {
            const struct resources part = resources_alone(&a->stock, i);
            if (resources_have_reserved(&part)) resources_sum_add(&c->next_reserved, &part);
        }
    }
    if (!c->adding || a) return;
    take_over(&c->total, &c->next_total);
    take_over(&c->used, &c->next_used);
    take_over(&c->reserved, &c->next_reserved);
    c->known = true;
    c->adding = false;
}

void capacity_refresh(struct capacity *c, const struct state *state, uint32_t piece) {
    if (!c->adding) c->last = 0;
    c->adding = true;
    capacity_tick(c, state, piece);
}

void capacity_done(struct capacity *c) {
    resources_done(&c->total);
    resources_done(&c->used);
    resources_done(&c->next_total);
    resources_done(&c->next_used);
    resources_done(&c->reserved);
    resources_done(&c->next_reserved);
}
