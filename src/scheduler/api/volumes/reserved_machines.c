/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/reserved_machines.h"

#include "scheduler/api/access.h"
#include "scheduler/state/stock.h"

bool volume_target_check(const struct call *call, const struct agent *agent, const char *role) {
    if (!access_is_limited(call->caller) || !agent_is_reserved_for_others(agent, role)) return true;
    call_reply_format(call, 409, "%.64s is reserved for other roles: choose another machine", agent->hostname);
    return false;
}
