/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/lost_volumes.h"

#include "scheduler/agents/unknown_replicas.h"
#include "scheduler/api/volumes/volume_users.h"
#include "scheduler/planner/replica_plan.h"

static bool name_is_in_use(const struct state *state, const struct replica_view *view) {
    const struct volume_list *family = state_family(state, view->role, view->name);
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (volume_current(v)) return true;
    return false;
}

static bool is_mounted(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                       const struct replica_view *view) {
    size_t len = strlen(view->name);
    for (size_t i = 0; i < count; i++) {
        const Conclave__Services__Spec *spec = puts[i]->spec;
        if (strcmp(volume_role_of(state, puts[i]), view->role) != 0) continue;
        for (size_t k = 0; k < spec->n_volumes; k++)
            if (!strncmp(spec->volumes[k], view->name, len) && spec->volumes[k][len] == ':') return true;
    }
    return false;
}

int lost_volumes_check(struct agents *agents, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err) {
    const struct replica_scene scene = agents_replica_scene(agents);
    struct unknown_replica replicas[REPLICA_PORTS];
    if (!scene.rolled_back) return 0;
    bool adopts = state_config(scene.state)->level >= REPLICA_ADOPT_LEVEL;
    for (const struct agent *agent = NULL; (agent = state_agent_next(scene.state, agent ? agent->number : 0));) {
        for (uint32_t i = 0, found = agents_unknown_replicas(agents, agent, replicas); i < found; i++) {
            const struct replica_view *view = replicas[i].view;
            if (name_is_in_use(scene.state, view) || !is_mounted(scene.state, puts, count, view)) continue;
            return err_set(err, ERR_EXISTS,
                           "Volume %.40s would start empty, but %.30s has its data from before the masters were rolled "
                           "back: %s, or delete it with conclave volume rm --unknown",
                           view->name, agent->hostname,
                           adopts ? "wait until conclave volume ls lists it"
                                  : "adopt it with conclave config set level 5");
        }
    }
    return 0;
}
