/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/recovery_placement.h"

#include <string.h>

#include "scheduler/planner/placement.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/point_origin.h"

#define FULL_PENALTY (AGENT_VOLUMES_MAX + 1) /* a full machine is chosen only if no other one fits */

static bool group_add(const struct state *state, const struct volume *volume, struct recovery_placement *p,
                      struct data_obstacle *obstacle) {
    const struct point *backup = lost_volume_backup(state, NULL, volume, obstacle);
    if (!backup || p->command.n_volumes == VOLUME_JOB_ITEMS_MAX) return false;
    p->volumes[p->command.n_volumes++] = volume->number;
    p->points[p->command.n_points++] = backup->id;
    return true;
}

static void group_complete(const struct state *state, const struct volume *first, struct recovery_placement *p) {
    const char *stack = volume_stack_name(first);
    const struct volume *companions[VOLUMES_MOVING_MAX];
    struct data_obstacle ignored = {0};
    for (uint32_t i = 0, count = volume_companions(state, first, companions); i < count; i++)
        if (companions[i] != first && (!*stack || strcmp(volume_stack_name(companions[i]), stack) != 0))
            (void)group_add(state, companions[i], p, &ignored);
    for (const struct volume *v = NULL; *stack && (v = neighbour_after(first->neighbours, v));)
        if (v != first && !strcmp(v->role, first->role) && !strcmp(volume_stack_name(v), stack))
            (void)group_add(state, v, p, &ignored);
}

static bool misfit_report(const struct service *service, const struct agent *agent, struct placement why,
                          struct data_obstacle *ret) {
    const char *problem = "does not have enough ";
    if (why.misfit == MISFIT_CONSTRAINT) problem = "does not meet the constraint ";
    if (why.misfit == MISFIT_TOO_OLD) problem = "cannot ";
    if (why.misfit == MISFIT_REMOTE) problem = "is in another region";
    return data_obstacle_set(ret, "blocked",
                             "no machine can run %s (%.64s %s%.200s): add a machine, or update the service",
                             service->name, agent->hostname, problem, why.what ? why.what : "");
}

/* Sets *ret_full if a writer fits only after other tasks have ended. */
static bool writers_fit(const struct state *state, const struct volume *volume, const struct agent *agent,
                        bool *ret_full, struct data_obstacle *obstacle) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        if (!slot) continue;
        const struct service *service = state_service(state, slot->service);
        const struct version *version = state_version(state, service->version);
        if (!policy_mount(&version->policy, volume->name)) continue;
        const struct placement why = placement_without_volumes(state, version, agent);
        if (why.misfit == MISFIT_FULL)
            *ret_full = true;
        else if (why.misfit != MISFIT_NONE)
            return misfit_report(service, agent, why, obstacle);
    }
    return true;
}

/* Chooses the agent if it fits and has a lower cost than *best_cost, which spreads the volumes over the machines. */
static void candidate_try(const struct state *state, const struct agent *agent, uint32_t *best_cost,
                          struct recovery_placement *p) {
    const struct volume_list *own = state_volumes_of(state, agent);
    Conclave__Log__VolumeRecover command = p->command;
    uint32_t cost = own ? own->count : 0;
    struct data_plan plan;
    bool is_full = false;
    for (size_t i = 0; i < command.n_volumes && cost < *best_cost; i++) {
        if (!writers_fit(state, state_volume(state, p->volumes[i]), agent, &is_full, &p->obstacle)) return;
        if (is_full && cost < FULL_PENALTY) cost += FULL_PENALTY;
    }
    if (cost >= *best_cost) return;
    command.agent = agent->number;
    if (!data_plan_of_recovery(state, &command, &plan)) {
        p->obstacle = plan.obstacle;
        return;
    }
    p->command = command;
    *best_cost = cost;
}

bool recovery_place(const struct state *state, const struct loss_preview *agents, const struct volume *lost,
                    struct recovery_placement *ret) {
    uint32_t best_cost = UINT32_MAX;
    *ret = (struct recovery_placement){.command = CONCLAVE__LOG__VOLUME_RECOVER__INIT};
    ret->command.volumes = ret->volumes;
    ret->command.points = ret->points;
    if (!group_add(state, lost, ret, &ret->obstacle) || !volume_job_limit_check(state, lost->role, &ret->obstacle))
        return false;
    group_complete(state, lost, ret);
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));)
        if (agents->is_connected(agents->ctx, agent) && !agent_drains(agent) && !agent->ephemeral)
            candidate_try(state, agent, &best_cost, ret);
    if (ret->command.agent) return true;
    return data_obstacle_set(&ret->obstacle, "blocked", "no machine can store the volume: join or undrain an agent");
}
