/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/points/point_calls.h"

#include "base/rng.h"

const struct point *call_point(const struct call *call) {
    const struct point *point = state_point(call->lead->state, point_id_parse(call->args->point));
    if (point && caller_sees_role(call->caller, point->role)) return point;
    call_reply_text(call, 404, "Restore point not found: see conclave volume history");
    return NULL;
}

uint64_t volume_job_id_new(void) {
    uint64_t id = 0;
    while (id == 0)
        random_bytes(&id, sizeof id);
    return id;
}
