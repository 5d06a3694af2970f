/* SPDX-License-Identifier: Apache-2.0
 * POST /conclave/v1/images/upload: the bytes of an image on their way to an agent (agent/images/routes.c). The master
 * checks the rights and hands the request on. The log has no part in it, so any master serves it.
 *
 * The client names an agent and never an address, so a master asks only its own agents. */
#include <inttypes.h>
#include <string.h>

#include "scheduler/api/handlers.h"
#include "scheduler/api/images/image_rights.h"
#include "scheduler/api/relay.h"
#include "scheduler/state/images.h"

#define TARGET_BYTES 2048

static void upload_pass(const struct call *call, const struct agent *agent, const char *role) {
    const struct api_args *args = call->args;
    struct buf target;
    buf_init(&target, TARGET_BYTES);
    (void)buf_append_str(&target, PUSHED_UPLOAD_PATH "?role=");
    url_component(role, &target);
    (void)buf_printf(&target, "&upload=%" PRIu64 "&blob=%" PRIu64 "&offset=%" PRIu64 "&unpacked=%" PRIu64, args->upload,
                     args->blob, args->offset, args->unpacked);
    if (buf_append_byte(&target, '\0'))
        reply_unavailable(call->x, "Out of memory");
    else
        relay_image(call, agent, (const char *)target.data);
    buf_done(&target);
}

void serve_upload_image(struct call *call) {
    const char *role = call->args->role, *id = call->args->agent;
    if (!image_change_admit(call, role)) return;
    const struct agent *agent = state_agent_by_id(call->lead->state, id);
    if (call->stale && *call->principal && !call->request->local)
        reply_unavailable(call->x, "This master cannot reach the leader to verify your permissions: try again");
    else if (!agent)
        call_reply_format(call, 404, "Agent '%.100s' not found: set agent= to an ID from conclave agent ls", id);
    else
        upload_pass(call, agent, role);
}
