/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/drill_quorum.h"

#include <inttypes.h>

bool drill_keeps_quorum(const struct leader *lead, const DrillPlan *plan, const struct replica_change *change) {
    struct replica_status r;
    unsigned voters = 0, remaining = 0;
    replica_status(lead->replica, &r);
    for (const struct master_health *m = r.health.masters; m < r.health.masters + r.health.count; m++) {
        bool votes = change && change->id == m->id ? change->type == REPLICA_PROMOTE : m->voter;
        voters += votes;
        remaining += votes && m->fault <= MASTER_FAULT_RECOVERING && !drill_plan_has_master(plan, m->id);
    }
    return remaining > voters / 2;
}

int drill_member_change_check(const struct leader *lead, const struct replica_change *change, struct err *err) {
    const struct drill *drill = state_drill_active(lead->state);
    struct arena arena;
    if (!drill || drill->phase > DRILL_FAULT || change->type == REPLICA_ADD || change->type == REPLICA_TRANSFER)
        return 0;
    arena_init(&arena, DRILL_PLAN_ARENA_BYTES);
    const DrillPlan *plan = drill_plan_parse(drill, &arena);
    bool is_safe = !plan || !plan->n_masters || drill_keeps_quorum(lead, plan, change);
    arena_done(&arena);
    if (is_safe) return 0;
    return err_set(err, ERR_NO_QUORUM,
                   "with this change, the cluster would lose quorum during drill %" PRIu64
                   ": wait for it with conclave drill show --follow",
                   drill->number);
}
