/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/drain_group.h"

#include <string.h>

#include "scheduler/planner/mount_groups.h"
#include "scheduler/planner/sharing.h"
#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/points.h"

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
        if (!slot || state_service(state, slot->service)->stopped || is_counted(state, group, claim)) continue;
        const struct resources_size size = resources_size(&state_version(state, slot->version)->policy.need.amounts);
        for (unsigned axis = 0; axis < AXES; axis++)
            if (__builtin_add_overflow(group->size.milli[axis], size.milli[axis], &group->size.milli[axis]))
                group->size.milli[axis] = INT64_MAX;
    }
    group->remaining[group->count++] = volume;
    group->bytes += volume_space_needed(volume);
}

/* The generation of a volume is the log index of the move that has brought it to its machine. */
static bool has_arrived_from(const struct state *state, const struct volume *volume, const struct agent *home) {
    const struct volume *source = state_volume(state, volume->predecessor);
    return source && volume_agent(state, source) == home && volume->generation > home->drained;
}

void drain_group_find(const struct state *state, const struct volume *volume, struct drain_group *ret) {
    const struct agent *home = volume_agent(state, volume);
    struct mount_groups groups;
    uint64_t cursor = 0;
    *ret = (struct drain_group){.home = home};
    mount_groups_init(&groups);
    mount_groups_read_all(&groups, state);
    for (const struct volume_list *family; (family = mount_groups_next(&groups, state, volume, &cursor));) {
        const struct volume *member = sharing_only_volume(family);
        const struct agent *agent = member ? volume_agent(state, member) : NULL;
        if (!agent) continue;
        if (agent == home) {
            remaining_add(state, member, ret);
            if (!ret->destination) ret->destination = volume_secondary(state, member);
        } else if (!agent_drains(agent) && !ret->has_begun) {
            ret->destination = agent;
            ret->has_begun = has_arrived_from(state, member, home);
        }
    }
    mount_groups_clear(&groups);
}

/* A sealed original has only older data of the same volume. Without the trash, its removal would be final, so that is
 * left to the user. */
static bool is_disposable(const struct state *state, const struct volume *there, const struct volume *volume) {
    if (there->phase == VOLUME_REMOVING) return true;
    if (!state_keeps_points(state) || !state_config(state)->trash_keep_ms) return false;
    return there->phase == VOLUME_MOVED && there->found == FOUND(MOVED) && there->generation < volume->generation &&
           memcmp(there->mark, volume->mark, sizeof there->mark) == 0;
}

/* Returns a directory that bars the volume or a companion from the agent, if all such directories are disposable. */
static const struct volume *leftover_find(const struct state *state, const struct volume *volume,
                                          const struct agent *agent) {
    const struct volume *movers[VOLUMES_MOVING_MAX], *leftover = NULL;
    for (uint32_t i = 0, count = volume_companions(state, volume, movers); i < count; i++) {
        const struct volume *there = state_volume_at(state, movers[i]->role, movers[i]->name, agent->uuid);
        if (!there) continue;
        if (!is_disposable(state, there, movers[i])) return NULL;
        if (!leftover || leftover->phase == VOLUME_REMOVING) leftover = there;
    }
    return leftover;
}

static struct drain_verdict volume_judge(const struct state *state, const struct volume *volume,
                                         struct drain_candidate c) {
    struct drain_verdict v = {.leftover = leftover_find(state, volume, c.agent)};
    v.why = v.leftover ? placement_of_volume_once_cleared(state, volume, c.agent, c.ready, &v.service)
                       : placement_of_volume(state, volume, c.agent, c.ready, &v.service);
    return v;
}

/* Companions move in one step, so they cannot be separated. */
static bool moves_in_one_step(const struct state *state, const struct drain_group *group, const struct volume *volume) {
    const struct volume *movers[VOLUMES_MOVING_MAX];
    return group->count < 2 || group->count <= volume_companions(state, volume, movers);
}

static bool group_fits(const struct state *state, const struct drain_group *group, struct drain_candidate c) {
    struct resources room = {0};
    for (unsigned i = 0; i < group->count; i++)
        if (volume_judge(state, group->remaining[i], c).why.misfit != MISFIT_NONE) return false;
    if (space_lacking(state, c.agent, c.free_bytes, group->bytes)) return false;
    agent_free_resources(c.agent, &room);
    const struct resources_size available = resources_size(&room);
    resources_done(&room);
    return resources_size_within(&group->size, &available);
}

struct drain_verdict drain_group_judge(const struct state *state, const struct drain_group *group,
                                       const struct volume *volume, struct drain_candidate candidate) {
    struct drain_verdict v = volume_judge(state, volume, candidate);
    if (v.why.misfit != MISFIT_NONE) return v;
    if (group->has_begun)
        v.separates = candidate.agent != group->destination;
    else
        v.separates = !moves_in_one_step(state, group, volume) && !group_fits(state, group, candidate);
    v.lacks_space = space_lacking(state, candidate.agent, candidate.free_bytes, volume_space_needed(volume)) > 0;
    v.is_allowed = !v.separates || group->home->evicted;
    return v;
}

bool drain_awaits_removal(const struct state *state, const struct agent *agent) {
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));)
        for (const struct volume *other = NULL; volume_movable(v) && (other = family_after(v->family, other));) {
            const struct agent *there = volume_agent(state, other);
            if (other->phase == VOLUME_REMOVING && there && there->status == AGENT_ACTIVE) return true;
        }
    return false;
}
