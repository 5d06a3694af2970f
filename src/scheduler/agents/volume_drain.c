/* SPDX-License-Identifier: Apache-2.0
 * Moves the volumes of a drained machine. One moves at a time, so that only one service is down. */
#include "scheduler/agents/points.h"
#include "scheduler/agents/private.h"
#include "scheduler/planner/drain_group.h"
#include "scheduler/state/volumes/replicas.h"

#define TARGETS_MAX 256 /* machines that a drain judges at a time */

struct target {
    const struct agent *agent; /* NULL: there is none */
    struct drain_verdict verdict;
};

static bool is_due(const struct agent *agent, const struct volume *v) {
    return volume_movable(v) && !*v->failure && (agent->move_volumes || v->follows_drain);
}

/* Returns the next volume of a group whose first volume has just left, because their workload is down meanwhile. */
static const struct volume *group_continue(const struct state *state, const struct agent *agent, uint64_t last) {
    const struct volume *moved = state_volume(state, last);
    struct drain_group group;
    if (!moved || moved->phase != VOLUME_MOVED || volume_agent(state, moved) != agent) return NULL;
    drain_group_find(state, moved, &group);
    for (unsigned i = 0; i < group.count; i++)
        if (is_due(agent, group.remaining[i])) return group.remaining[i];
    return NULL;
}

/* Returns the volume whose turn it is after the one with the number `last`, or NULL. */
static const struct volume *volume_next(const struct state *state, const struct agent *agent, uint64_t last) {
    const struct volume *first = NULL, *next = NULL;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));) {
        if (v->phase == VOLUME_MOVING) return NULL;
        if (!is_due(agent, v)) continue;
        if (!first) first = v;
        if (!next && v->number > last) next = v;
    }
    const struct volume *member = first ? group_continue(state, agent, last) : NULL;
    if (member) return member;
    return next ? next : first;
}

static struct target target_judge(struct agents *a, const struct drain_group *group, const struct volume *volume,
                                  const struct agent *agent) {
    if (!agent) return (struct target){0};
    const struct drain_candidate candidate = {agent, agents_offerable(a, agent->number), agents_free_bytes(a, agent)};
    const struct drain_verdict verdict = drain_group_judge(a->lead->state, group, volume, candidate);
    return (struct target){verdict.is_allowed ? agent : NULL, verdict};
}

/* Each drawback outweighs the later ones. A disk that seems too small is still tried, because its file system may
 * compress, and a failed move tells the user why. */
static uint32_t target_cost(const struct state *state, const struct target *t) {
    const struct volume_list *there = state_volumes_of(state, t->agent);
    const uint32_t drawbacks = 4u * t->verdict.lacks_space + 2u * t->verdict.separates + (t->verdict.leftover != NULL);
    return drawbacks * (AGENT_VOLUMES_MAX + 1) + (there ? there->count : 0);
}

/* Prefers the machine of the volume's secondary, and then that of the volumes that are mounted with it. Otherwise, it
 * takes the cheapest of the next machines. */
static struct target target_choose(struct agents *a, struct agent_link *l, const struct volume *volume) {
    const struct state *state = a->lead->state;
    struct drain_group group;
    drain_group_find(state, volume, &group);
    struct target best = target_judge(a, &group, volume, volume_secondary(state, volume));
    if (best.agent) return best;
    best = target_judge(a, &group, volume, group.destination);
    if (best.agent && !best.verdict.lacks_space) return best;
    for (unsigned n = 0; n < TARGETS_MAX; n++) {
        const struct agent *agent = state_agent_next(state, l->volumes.target);
        l->volumes.target = agent ? agent->number : 0;
        if (!agent) break;
        const struct target t = target_judge(a, &group, volume, agent);
        if (t.agent && (!best.agent || target_cost(state, &t) < target_cost(state, &best))) best = t;
    }
    return best;
}

void agents_volumes_drain(struct agents *a, struct agent_link *l) {
    const struct state *state = a->lead->state;
    const struct agent *agent = state_agent(state, l->agent);
    const struct volume *volume = agent && agent->drained ? volume_next(state, agent, l->volumes.drained) : NULL;
    if (!volume) return;
    const struct target target = target_choose(a, l, volume);
    if (!target.agent) {
        if (l->volumes.target == 0) l->volumes.drained = volume->number; /* else the search goes on */
        return;
    }
    const struct volume *leftover = target.verdict.leftover;
    if (!leftover) {
        l->volumes.drained = volume->number;
        (void)leader_propose(a->lead, NULL,
                             COMMAND(volume_move, .volume = volume->number, .agent_id = target.agent->id), NULL, NULL);
    } else if (leftover->phase != VOLUME_REMOVING) {
        (void)leader_propose(a->lead, NULL, COMMAND(volume_remove, .volume = leftover->number), NULL, NULL);
    }
}
