/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/drain_group.h"

#include "scheduler/planner/mount_groups.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/drain.h"

static bool is_counted(const struct state *state, const struct drain_group *group, const struct claim *claim) {
    for (unsigned i = 0; i < group->count; i++) {
        const struct volume *v = group->remaining[i];
        if (state_claim(state, v->role, v->name, claim->service, claim->index)) return true;
    }
    return false;
}

static void remaining_add(const struct state *state, const struct volume *volume, struct drain_group *group) {
    if (group->count == DRAIN_GROUP_MAX) return;
    for (const struct claim *claim = NULL; (claim = volume_claim_after(volume, claim));) {
        const struct slot *slot = state_slot(state, claim->slot);
        if (!slot || is_counted(state, group, claim)) continue;
        const struct resources_size size = resources_size(&state_version(state, slot->version)->policy.need.amounts);
        for (unsigned axis = 0; axis < AXES; axis++)
            if (__builtin_add_overflow(group->size.milli[axis], size.milli[axis], &group->size.milli[axis]))
                group->size.milli[axis] = INT64_MAX;
    }
    group->remaining[group->count++] = volume;
    group->bytes += volume_space_needed(volume);
}

void drain_group_find(const struct state *state, const struct volume *volume, struct drain_group *ret) {
    const struct agent *home = volume_agent(state, volume);
    struct mount_groups groups;
    uint64_t cursor = 0;
    *ret = (struct drain_group){0};
    mount_groups_init(&groups);
    mount_groups_read_all(&groups, state);
    for (const struct volume_list *family; (family = mount_groups_next(&groups, state, volume, &cursor));) {
        const struct volume *member = sharing_only_volume(family);
        const struct agent *agent = member ? volume_agent(state, member) : NULL;
        if (!agent) continue;
        if (agent == home) {
            remaining_add(state, member, ret);
            if (!ret->destination) ret->destination = volume_secondary(state, member);
        } else if (!agent_drains(agent)) {
            ret->destination = agent;
        }
    }
    mount_groups_clear(&groups);
}

bool drain_group_fits(const struct state *state, const struct drain_group *group, const struct agent *agent) {
    const struct service *misfit;
    struct resources room = {0};
    if (group->count < 2) return true;
    for (unsigned i = 0; i < group->count; i++)
        if (placement_of_volume(state, group->remaining[i], agent, true, &misfit).misfit != MISFIT_NONE) return false;
    agent_free_resources(agent, &room);
    const struct resources_size available = resources_size(&room);
    resources_done(&room);
    return resources_size_within(&group->size, &available);
}
