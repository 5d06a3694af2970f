/* SPDX-License-Identifier: Apache-2.0
 * POST /conclave/v1/mounts/accept. Only the agent knows its mount points, so the request changes no cluster state. */
#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"

#define TARGET_BYTES 16384

void serve_accept_mount(struct call *call) {
    const struct agent *agent = state_agent_by_id(call->lead->state, call->args->agent);
    struct buf target;
    buf_init(&target, TARGET_BYTES);
    (void)buf_append_str(&target, "/mounts/accept?path=");
    url_component(call->args->path, &target);
    if (!agent)
        call_reply_text(call, 404, "Agent not found: specify its ID in agent=");
    else if (*call->args->path != '/')
        call_reply_text(call, 400, "The mount point must be an absolute path, such as /mnt/data");
    else if (call->stale && *call->principal && !call->request->local)
        reply_unavailable(call->x, "This master cannot reach the leader to verify your permissions: try again");
    else if (buf_append_byte(&target, '\0'))
        reply_unavailable(call->x, "Out of memory");
    else
        relay_agent_change(call, agent, (const char *)target.data);
    buf_done(&target);
}
