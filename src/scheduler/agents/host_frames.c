/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/host_frames.h"

#include "scheduler/agents/private.h"
#include "wire/protobuf.h"

void agents_on_host_status(struct agents *a, agents_host_status_take take, void *ctx) {
    a->host_status_take = take;
    a->host_ctx = ctx;
}

void agents_host_status(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__HostStep__Status *status =
        protobuf_load(&conclave__host_step__status__descriptor, payload, len, arena);
    if (status && a->host_status_take) a->host_status_take(a->host_ctx, agent, status);
}

bool agents_run_host_steps(struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_of(a, agent);
    return l && l->link && (l->capabilities & CONCLAVE__LINK__CAPABILITY__RUNS_HOST_STEPS);
}

void agents_send_host_order(struct agents *a, uint32_t agent, Conclave__HostStep__Order *order) {
    Conclave__HostStep__AgentOrder frame = CONCLAVE__HOST_STEP__AGENT_ORDER__INIT;
    Conclave__Link__Fence fence = agents_fence(a->lead);
    frame.fence = &fence;
    frame.order = order;
    if (agents_run_host_steps(a, agent))
        (void)agents_send(a, agents_link_of(a, agent)->link, order->has_chunk ? LINK_BULK : LINK_CONTROL,
                          FRAME(HOST_ORDER), &frame.base);
}
