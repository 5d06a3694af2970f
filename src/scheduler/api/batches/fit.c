/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/agents/fit, from which sbatch decides whether a job spans machines. */
#include "conclave/batch_api.pb-c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/sight.h"
#include "scheduler/state/stock.h"

static int64_t milli_of(uint64_t amount) {
    return amount > INT64_MAX / 1000 ? INT64_MAX : (int64_t)amount * 1000;
}

/* Only permanent properties count, so that the layout of a job does not depend on an outage or on the load. */
static bool could_fit(const struct agent *agent, const char *role, const struct resources_size *need) {
    const struct resources_size total = resources_size(&agent->total);
    return resources_size_within(need, &total) && !agent_is_reserved_for_others(agent, role);
}

void serve_count_fitting_agents(struct call *call) {
    const struct state *state = call->lead->state;
    const struct api_args *args = call->args;
    const struct batch *parent = state_batch(state, call->caller->job.batch); /* A job submits only in its own role. */
    const char *role = *args->role ? args->role : "*";
    if (parent) role = batch_role(state, parent);
    const struct resources_size need = {.milli = {[AXIS_PROCESSORS] = milli_of(args->processors),
                                                  [AXIS_MEMORY] = milli_of(args->megabytes),
                                                  [AXIS_DEVICES] = milli_of(args->devices)}};
    Conclave__BatchApi__Fit fit = CONCLAVE__BATCH_API__FIT__INIT;
    if (!role_valid(role)) {
        call_reply_text(call, 400, "Invalid role name: " ROLE_RULE);
        return;
    }
    fit.multi_node = (parent || caller_sees_role(call->caller, role)) && role_is_multi_node(state, role);
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (a->status != AGENT_ACTIVE && a->status != AGENT_UNREACHABLE_STATUS) continue;
        fit.machines++;
        fit.fitting += could_fit(a, role, &need);
    }
    reply_message(call->x, &fit.base);
}
