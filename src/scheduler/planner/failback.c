/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/failback.h"

#include <string.h>

#include "base/array.h"
#include "scheduler/planner/displacement.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/volumes/replicas.h"

struct group { /* the volumes that would change roles together */
    const struct state *state;
    const struct volume *volumes[VOLUMES_MOVING_MAX];
    uint32_t count;
    const struct agent *primary, *target;
};

static bool group_has(const struct group *g, const struct volume *volume) {
    for (uint32_t i = 0; i < g->count; i++)
        if (g->volumes[i] == volume) return true;
    return false;
}

/* Whether each volume of the slot is on the agent, or may fail back to it, or does not exist yet. */
static bool volumes_could_meet(const struct state *state, const struct slot *slot, const struct agent *agent) {
    const struct service *service = state_service(state, slot->service);
    const struct policy *policy = &state_version(state, slot->version)->policy;
    const char *role = service_role(state, service);
    for (const struct spec_mount *mount = policy->mounts; mount < policy->mounts + policy->mount_count; mount++) {
        const struct volume *replica = volume_standing_by(state, role, mount->name, agent);
        if (replica ? replica->failover_ms != 0 : volume_mounted_on(state, service, mount, agent) != NULL) continue;
        if (family_after(state_family(state, role, mount->name), NULL)) return false;
    }
    return true;
}

/* Returns a volume of the slot that has failed over, and whose secondary's machine could have all of them; or NULL. */
static const struct volume *helpful_volume(const struct state *state, const struct slot *slot,
                                           const struct home *home) {
    const struct volume *const candidates[] = {home->volume, home->other};
    for (size_t i = 0; i < ARRAY_SIZE(candidates); i++) {
        const struct volume *v = candidates[i];
        if (!v || !v->failover_ms || v->phase != VOLUME_KEPT) continue;
        const struct agent *target = volume_secondary(state, v);
        if (target && volumes_could_meet(state, slot, target)) return v;
    }
    return NULL;
}

static bool takes_copies(const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !agent->silent && !agent_drains(agent) && !agent->vacating &&
           !agent->shutdown_wall_ms;
}

static bool group_may_swap(const struct group *g) {
    if (!g->primary || g->primary->status != AGENT_ACTIVE || !takes_copies(g->target)) return false;
    if (g->count == 0 || volume_swap_hindrance(g->state, g->volumes[0])) return false;
    for (uint32_t i = 0; i < g->count; i++) {
        const struct volume *v = g->volumes[i];
        if (v->phase != VOLUME_KEPT || !volume_secondary_is_current(v) || *v->trouble || v->differing) return false;
    }
    return true;
}

/* ---- the users ---- */

/* Whether the version needs a volume or a host path that would stay on the primary's machine. */
static bool is_anchored(const struct group *g, const struct service *service, const struct version *version) {
    const struct policy *policy = &version->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume *v = volume_mounted_on(g->state, service, &policy->mounts[i], g->primary);
        if (v && !group_has(g, v)) return true;
    }
    return false;
}

/* Returns how many copies of the service would have to follow the volumes. A job between two runs counts as one. A
 * slot whose volumes are apart is left out, because it cannot run now either. */
static uint32_t followers_count(const struct group *g, const struct service *service) {
    const struct version *version = state_version(g->state, service->version);
    const char *host_name = version->parsed->network_of;
    const struct service *host = host_name ? state_service_by_name(g->state, host_name) : NULL;
    const struct service *led = host && !policy_has_home(&version->policy) ? host : service;
    uint32_t count = 0;
    if (service->stopped || !policy_has_home(&state_version(g->state, led->version)->policy)) return 0;
    if (strcmp(service_role(g->state, service), g->volumes[0]->role) != 0) return 0;
    const struct slot unborn = {.service = led->number, .version = led->version, .index = 1};
    const struct slot *slot = led->job ? &unborn : service_slot_after(led, NULL);
    for (; slot; slot = led->job ? NULL : service_slot_after(led, slot)) {
        const struct home home = placement_home(g->state, slot);
        if (home.kind != HOME_AT || home.agent != g->primary) continue;
        bool mounts = group_has(g, home.volume);
        for (uint32_t i = 0; !mounts && i < g->count; i++)
            mounts = policy_mount(&version->policy, g->volumes[i]->name) != NULL;
        count += mounts;
    }
    return count;
}

/* Takes the room of these copies on the target. Returns false if they could not run there. */
static bool target_takes(const struct group *g, const struct version *version, uint32_t copies,
                         struct resources *room) {
    const enum misfit misfit = placement_without_volumes(g->state, version, g->target).misfit;
    bool fits = (misfit == MISFIT_NONE || misfit == MISFIT_FULL) && !local_port_rival(g->state, version, g->target);
    for (struct resources taken; fits && copies > 0; copies--) {
        fits = resources_need_take(&version->policy.need, room, &taken);
        resources_remain(room, &taken);
        resources_done(&taken);
    }
    return fits;
}

/* The waiting slot needs room too, and without it the failback would be in vain. */
static void users_judge(const struct group *g, const struct slot *waiting, struct failback *ret) {
    const struct version *own = state_version(g->state, waiting->version);
    struct resources room = {0};
    room_with_evictions(g->state, g->target, &room);
    pinned_slots_subtract(g->state, g->target, &room);
    room_restrict(g->state, g->target, own, true, &room);
    uint32_t own_copies = followers_count(g, state_service(g->state, waiting->service));
    if (!target_takes(g, own, own_copies ? own_copies : 1, &room)) ret->verdict = FAILBACK_NONE;
    for (const struct service *s = NULL;
         ret->verdict == FAILBACK_POSSIBLE && (s = state_service_next(g->state, s ? s->number : 0));) {
        const struct version *version = state_version(g->state, s->version);
        uint32_t copies = s->number == waiting->service ? 0 : followers_count(g, s);
        if (copies == 0 || (!is_anchored(g, s, version) && target_takes(g, version, copies, &room))) continue;
        ret->verdict = FAILBACK_STRANDS;
        ret->other = s;
    }
    resources_done(&room);
}

/* A move waits for a run to end, and the other users would be down meanwhile. */
static void tasks_judge(const struct group *g, struct failback *ret) {
    uint64_t since_ms = 0;
    bool in_use = false;
    for (uint32_t i = 0; i < g->count; i++) {
        if (g->volumes[i]->failover_ms > since_ms) since_ms = g->volumes[i]->failover_ms;
        for (const struct task *task = NULL; (task = volume_task_after(g->state, g->volumes[i], task));) {
            const struct service *s = state_service(g->state, state_slot_of_task(g->state, task->number)->service);
            in_use = true;
            if (!s->job) continue;
            ret->verdict = FAILBACK_RUN_ACTIVE;
            ret->other = s;
        }
    }
    ret->due_ms = time_add(since_ms, in_use ? FAILBACK_STABLE_MS : FAILBACK_IDLE_MS);
}

bool failback_applies(enum misfit misfit) {
    return misfit == MISFIT_FULL || misfit == MISFIT_PORT_IN_USE || misfit == MISFIT_CONSTRAINT ||
           misfit == MISFIT_TOO_SMALL || misfit == MISFIT_RESERVED;
}

struct failback failback_judge(const struct state *state, const struct slot *slot, const struct home *home) {
    struct failback ret = {.verdict = FAILBACK_NONE};
    if (home->kind == HOME_AT || home->kind == HOME_APART) ret.volume = helpful_volume(state, slot, home);
    if (!ret.volume) return ret;
    ret.target = volume_secondary(state, ret.volume);
    struct group g = {.state = state, .primary = volume_agent(state, ret.volume), .target = ret.target};
    g.count = volume_companions(state, ret.volume, g.volumes);
    ret.verdict = group_may_swap(&g) ? FAILBACK_POSSIBLE : FAILBACK_NOT_CURRENT;
    if (ret.verdict == FAILBACK_POSSIBLE) users_judge(&g, slot, &ret);
    if (ret.verdict == FAILBACK_POSSIBLE) tasks_judge(&g, &ret);
    return ret;
}
