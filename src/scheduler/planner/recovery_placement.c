/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/recovery_placement.h"

#include <string.h>
#include <sys/param.h>

#include "scheduler/planner/placement.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/backups/backups.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/replicas.h"

#define GROUP_PASSES 8 /* over all services, which bounds the time on the state thread */

struct cost {               /* the most important member first */
    uint32_t separated;     /* volumes that the writers also need, and that are on other machines */
    uint64_t lacking_bytes; /* not a reason to reject a machine, because it may be able to delete restore points */
    bool is_full;           /* a writer fits only after other tasks have ended */
    uint32_t volumes;
};

static bool group_has(const struct recovery_placement *p, const struct volume *volume) {
    for (size_t i = 0; volume && i < p->command.n_volumes; i++)
        if (p->volumes[i] == volume->number) return true;
    return false;
}

static bool group_add(const struct state *state, const struct volume *volume, struct recovery_placement *p,
                      struct data_obstacle *obstacle) {
    if (!volume || group_has(p, volume)) return false;
    const struct point *backup = lost_volume_backup(state, NULL, volume, obstacle);
    if (!backup || p->command.n_volumes == VOLUME_JOB_ITEMS_MAX) return false;
    p->volumes[p->command.n_volumes++] = volume->number;
    p->points[p->command.n_points++] = backup->id;
    return true;
}

/* A service needs all of its volumes on one machine, including those that it only reads. */
static void mounts_add(const struct state *state, const struct volume *first, const struct service *service,
                       struct recovery_placement *p) {
    const struct policy *policy = &state_version(state, service->version)->policy;
    struct data_obstacle ignored = {0};
    bool uses_group = false;
    if (policy->mount_count < 2 || strcmp(service_role(state, service), first->role) != 0) return;
    for (uint32_t i = 0; i < policy->mount_count && !uses_group; i++)
        uses_group = group_has(p, state_volume_at(state, first->role, policy->mounts[i].name, first->home));
    for (uint32_t i = 0; uses_group && i < policy->mount_count; i++)
        (void)group_add(state, state_volume_at(state, first->role, policy->mounts[i].name, first->home), p, &ignored);
}

static void stack_add(const struct state *state, size_t index, struct recovery_placement *p) {
    const struct volume *member = state_volume(state, p->volumes[index]);
    const char *stack = volume_stack_name(member);
    struct data_obstacle ignored = {0};
    if (!*stack || (index && !strcmp(stack, volume_stack_name(state_volume(state, p->volumes[index - 1]))))) return;
    for (const struct volume *v = NULL; (v = neighbour_after(member->neighbours, v));)
        if (!strcmp(v->role, member->role) && !strcmp(volume_stack_name(v), stack))
            (void)group_add(state, v, p, &ignored);
}

static void group_complete(const struct state *state, const struct volume *first, struct recovery_placement *p) {
    const struct volume *companions[VOLUMES_MOVING_MAX];
    struct data_obstacle ignored = {0};
    size_t done = 0;
    for (uint32_t i = 0, count = volume_companions(state, first, companions); i < count; i++)
        (void)group_add(state, companions[i], p, &ignored);
    for (unsigned pass = 0; pass < GROUP_PASSES && done < p->command.n_volumes; pass++) {
        for (; done < p->command.n_volumes; done++)
            stack_add(state, done, p);
        for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
            mounts_add(state, first, s, p);
    }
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

/* A volume that was blocked or whose restore failed is recovered after the others, and must then join them. */
static uint32_t volumes_elsewhere(const struct state *state, const struct claim *writer, const struct policy *policy,
                                  const struct agent *agent) {
    const char *role = state_volume(state, writer->volume)->role;
    uint32_t count = 0;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct claim *claim = state_claim(state, role, policy->mounts[i].name, writer->service, writer->index);
        const struct agent *home = claim ? volume_agent(state, state_volume(state, claim->volume)) : NULL;
        count += home && home != agent && !agent_given_up(home);
    }
    return count;
}

/* Also raises the cost of a machine on which a writer could not start immediately. */
static bool writers_fit(const struct state *state, const struct volume *volume, const struct agent *agent,
                        struct cost *cost, struct data_obstacle *obstacle) {
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        if (!slot) continue;
        const struct service *service = state_service(state, slot->service);
        const struct version *version = state_version(state, service->version);
        if (!policy_mount(&version->policy, volume->name)) continue;
        cost->separated += volumes_elsewhere(state, claim, &version->policy, agent);
        const struct placement why = placement_without_volumes(state, version, agent);
        if (why.misfit == MISFIT_FULL)
            cost->is_full = true;
        else if (why.misfit != MISFIT_NONE)
            return misfit_report(service, agent, why, obstacle);
    }
    return true;
}

static bool is_cheaper(struct cost a, struct cost b) {
    if (a.separated != b.separated) return a.separated < b.separated;
    if (a.lacking_bytes != b.lacking_bytes) return a.lacking_bytes < b.lacking_bytes;
    if (a.is_full != b.is_full) return b.is_full;
    return a.volumes < b.volumes;
}

/* Chooses the agent if it fits and has a lower cost than *best_cost, which spreads the volumes over the machines. */
static void candidate_try(const struct state *state, const struct loss_preview *agents, const struct agent *agent,
                          struct cost *best_cost, struct recovery_placement *p) {
    const struct volume_list *own = state_volumes_of(state, agent);
    const uint64_t reported = free_space_of((struct free_space){agents->free_bytes, agents->ctx}, agent);
    Conclave__Log__VolumeRecover command = p->command;
    struct cost cost = {.volumes = own ? own->count : 0};
    struct data_plan plan;
    if (!is_cheaper(cost, *best_cost)) return;
    cost.lacking_bytes = space_shortfall(state, agent, reported, p->bytes);
    for (size_t i = 0; i < command.n_volumes && is_cheaper(cost, *best_cost); i++)
        if (!writers_fit(state, state_volume(state, p->volumes[i]), agent, &cost, &p->obstacle)) return;
    if (!is_cheaper(cost, *best_cost)) return;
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
    struct cost best_cost = {UINT32_MAX, UINT64_MAX, true, UINT32_MAX};
    *ret = (struct recovery_placement){.command = CONCLAVE__LOG__VOLUME_RECOVER__INIT};
    ret->command.volumes = ret->volumes;
    ret->command.points = ret->points;
    if (!group_add(state, lost, ret, &ret->obstacle) || !volume_job_limit_check(state, lost->role, &ret->obstacle))
        return false;
    group_complete(state, lost, ret);
    for (size_t i = 0; i < ret->command.n_points; i++)
        ret->bytes += point_space_needed(state_point(state, ret->points[i]));
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));)
        if (agents->is_connected(agents->ctx, agent) && !agent_drains(agent) && !agent->ephemeral)
            candidate_try(state, agents, agent, &best_cost, ret);
    if (ret->command.agent) return true;
    return data_obstacle_set(&ret->obstacle, "blocked", "no machine can store the volume: join or undrain an agent");
}

/* ---- backup tests ---- */

/* Returns the disk space that would remain, or 0 if the machine is not suitable. */
static uint64_t test_space_left(const struct state *state, const struct loss_preview *agents, const struct agent *agent,
                                const struct volume *const *volumes, size_t count) {
    uint64_t available = agents->free_bytes(agents->ctx, agent);
    struct data_obstacle ignored = {0};
    struct cost cost = {0};
    if (available == UINT64_MAX) return 0; /* unknown */
    for (size_t i = 0; i < count; i++) {
        const struct point *backup = volume_backup(state, volumes[i]);
        if (volume_agent(state, volumes[i]) == agent || volume_has_side_on(volumes[i], agent)) return 0;
        if (!writers_fit(state, volumes[i], agent, &cost, &ignored) || cost.is_full) return 0;
        if (backup) available -= MIN(available, backup->bytes);
    }
    return available;
}

const struct agent *backup_test_place(const struct state *state, const struct loss_preview *agents,
                                      const struct point *backup) {
    const struct volume *original = point_volume(state, backup), *volumes[VOLUME_JOB_ITEMS_MAX] = {original};
    const struct agent *best = NULL;
    uint64_t most = 0;
    size_t count = 1;
    if (!original) return NULL;
    const char *stack = volume_stack_name(original);
    for (const struct volume *v = NULL;
         *stack && count < VOLUME_JOB_ITEMS_MAX && (v = state_volume_next(state, v ? v->number : 0));)
        if (v != original && volume_has_data(v) && !strcmp(v->role, original->role) &&
            !strcmp(volume_stack_name(v), stack))
            volumes[count++] = v;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (!agents->is_connected(agents->ctx, a) || agent_drains(a) || a->ephemeral || !agent_keeps_points(a))
            continue;
        const uint64_t left = test_space_left(state, agents, a, volumes, count);
        if (left <= most) continue;
        best = a;
        most = left;
    }
    return best;
}
