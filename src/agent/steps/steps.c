/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/steps/steps.h"

#include "wire/protobuf.h"

#define ARENA_BYTES (4u << 20)

int agent_steps_order_take(struct agent_steps *steps, const uint8_t *payload, size_t len, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    int rc = protobuf_parse(&conclave__host_step__agent_order__descriptor, payload, len, 0, &arena, &message, err);
    const Conclave__HostStep__AgentOrder *order = (const Conclave__HostStep__AgentOrder *)message;
    if (rc == 0 && steps->enabled && master_link_obeys(steps->masters, order->fence)) {
        const HostStatus status = inbox_take(&steps->inbox, order->order);
        (void)master_link_send(steps->masters, LINK_CONTROL, CONCLAVE__LINK__FRAME_TYPE__HOST_STATUS, &status.base);
    }
    arena_done(&arena);
    return rc;
}
