/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of maintenance. The linker puts these functions in front of the real ones (mutants.c). */
#include "../../mutants/mutant.h"
#include "scheduler/apply/apply.h"
#include "scheduler/planner/placement.h"
#include "scheduler/state/maintenance.h"

__typeof__(apply_maintenance_follow) __real_apply_maintenance_follow, __wrap_apply_maintenance_follow;
__typeof__(task_set_generated) __real_task_set_generated, __wrap_task_set_generated;
__typeof__(placement_shelters) __real_placement_shelters, __wrap_placement_shelters;
__typeof__(agent_vacate_due) __real_agent_vacate_due, __wrap_agent_vacate_due;

/* Only the call from the registration of an agent comes here: the others are within one file. */
void __wrap_apply_maintenance_follow(struct apply *a, struct agent *agent) {
    if (!MUTANT(SCHEDULE_UNREAD)) __real_apply_maintenance_follow(a, agent);
}

void __wrap_task_set_generated(struct state *state, struct task *task, uint32_t new_state, int mesos_reason,
                               const char *text, uint64_t wall_ms) {
    bool spared = MUTANT(DOWN_LOSES_NOTHING) && new_state == TASK_LOST && state_agent(state, task->agent)->down;
    if (!spared) __real_task_set_generated(state, task, new_state, mesos_reason, text, wall_ms);
}

bool __wrap_placement_shelters(const struct agent *agent, uint64_t flees_ms) {
    return MUTANT(FLEES_ANYWHERE) || __real_placement_shelters(agent, flees_ms);
}

bool __wrap_agent_vacate_due(const struct agent *agent, uint64_t wall_ms) {
    return !MUTANT(WINDOW_UNSEEN) && __real_agent_vacate_due(agent, wall_ms);
}
