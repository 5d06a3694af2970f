/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/points/point_calls.h"

#include "base/rng.h"
#include "scheduler/agents/agents.h"
#include "scheduler/state/command.h"
#include "scheduler/state/points/mirrors.h"

const struct point *call_point(const struct call *call) {
    const struct point *point = state_point(call->lead->state, point_id_parse(call->args->point));
    if (point && caller_sees_role(call->caller, point->role)) return point;
    call_reply_text(call, 404, "Restore point not found: see conclave volume history");
    return NULL;
}

static bool is_connected(const struct call *call, const struct agent *agent) {
    return agent && agent->status == AGENT_ACTIVE && agents_here(call->parts->agents, agent->number);
}

bool point_failover_request(const struct call *call, const struct point *point) {
    const struct state *state = call->lead->state;
    if (point_is_backup(point) || is_connected(call, point_agent(state, point))) return false;
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));) {
        if (!mirror_has_data(state, m) || !is_connected(call, mirror_agent(state, m))) continue;
        const ProtobufCBinaryData machine = {sizeof m->home, (uint8_t *)(uintptr_t)m->home};
        (void)leader_propose(
            call->lead, NULL,
            COMMAND(point_mirror, .point = point->id, .what = MIRROR_STEP(PROMOTE), .machine = machine), NULL, NULL);
        return true;
    }
    return false;
}

uint64_t volume_job_id_new(void) {
    uint64_t id = 0;
    while (id == 0)
        random_bytes(&id, sizeof id);
    return id;
}
