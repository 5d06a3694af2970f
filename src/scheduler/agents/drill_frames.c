/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/drill_frames.h"

#include "scheduler/agents/private.h"
#include "wire/protobuf.h"

void agents_on_drill_status(struct agents *a, agents_drill_status_take take, void *ctx) {
    a->drill_status_take = take;
    a->drill_ctx = ctx;
}

void agents_drill_status(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__Drill__Status *status = protobuf_load(&conclave__drill__status__descriptor, payload, len, arena);
    if (status && a->drill_status_take) a->drill_status_take(a->drill_ctx, agent, status);
}

bool agents_run_drills(struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_of(a, agent);
    return l && l->link && (l->capabilities & CONCLAVE__LINK__CAPABILITY__RUNS_DRILLS);
}

void agents_send_drill_order(struct agents *a, uint32_t agent, Conclave__Drill__Order order) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    order.fence = &fence;
    if (agents_run_drills(a, agent))
        (void)agents_send(a, agents_link_of(a, agent)->link, LINK_CONTROL, FRAME(DRILL_ORDER), &order.base);
}
