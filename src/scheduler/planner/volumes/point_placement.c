/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/volumes/point_placement.h"

#include "base/check.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/stock.h"

enum point_constraints point_constraints(const struct state *state, const struct point *point,
                                         const struct agent *agent) {
    const struct stack_record *stack = state_stack(state, point->role, point->stack);
    const struct revision *revision = stack ? stack_revision(stack, point->revision) : NULL;
    enum point_constraints result = CONSTRAINTS_MET;
    struct point_writer writer;
    if (stack && !revision) revision = stack_latest(stack);
    for (const char *at = point->writers; point_writer_next(&at, &writer);) {
        const struct service *service = state_service_by_name(state, writer.service);
        const struct version *then = revision ? revision_find(state, revision, writer.service).version : NULL;
        const struct version *now = service ? state_version(state, service->version) : NULL;
        if ((then && placement_unmet(then, agent)) || (now && placement_unmet(now, agent))) return CONSTRAINTS_UNMET;
        if (!then && !now) result = CONSTRAINTS_UNKNOWN;
    }
    return result;
}

/* Only a connected agent has reported its space. The log may still call a dead machine active. */
static bool suits(const struct state *state, struct free_space space, const struct point *point,
                  const struct agent *agent) {
    const uint64_t reported = free_space_of(space, agent);
    return reported != SPACE_UNKNOWN && point_constraints(state, point, agent) != CONSTRAINTS_UNMET &&
           !space_lacking(state, agent, reported, point_space_needed(point));
}

void backup_restore_place(const struct state *state, struct free_space space, Conclave__Log__VolumeRestore *command,
                          struct data_plan *plan) {
    const struct point *point = plan->items[0].point;
    Conclave__Log__VolumeRestore other = *command;
    CHECK(point_is_backup(point) && !plan->items[0].volume);
    if (suits(state, space, point, plan->items[0].home)) return;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (a->ephemeral || agent_drains(a)) continue;
        if (agent_is_reserved_for_others(a, point->role) || !suits(state, space, point, a)) continue;
        other.has_agent = true;
        other.agent = a->number;
        if (!data_plan_of_restore(state, &other, plan)) continue;
        *command = other;
        return;
    }
    CHECK(data_plan_of_restore(state, command, plan));
}
