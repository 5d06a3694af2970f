/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/operations/spare_hosts.h"

#include "scheduler/state/volumes/replicas.h"

bool agent_set_has(struct agent_set set, uint32_t number) {
    for (size_t low = 0, high = set.count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (set.numbers[middle] == number) return true;
        if (set.numbers[middle] < number)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

static bool can_stand_in(const struct agent *agent, const struct agent_links *links) {
    if (links && !links->is_connected(links->ctx, agent->number)) return false;
    return agent->status == AGENT_ACTIVE && !agent->silent && !agent->shutdown_wall_ms;
}

/* A secondary that is not current protects nothing, so its host can go. A volume without a secondary is stored like a
 * local one, and returns with its host. */
static bool needs_hosts(const struct state *state, const struct volume *v, struct agent_set agents,
                        const struct agent_links *links) {
    const struct agent *primary = volume_agent(state, v), *secondary = volume_secondary(state, v);
    if (!primary || !secondary || agent_given_up(primary) || agent_given_up(secondary)) return false;
    const bool has_primary = agent_set_has(agents, primary->number);
    const bool has_secondary = agent_set_has(agents, secondary->number);
    if (!has_primary && !has_secondary) return false;
    if (v->unconfirmed || v->waits || (has_primary && has_secondary)) return true;
    if (has_secondary) return volume_secondary_is_current(v) && !can_stand_in(primary, links);
    return v->stage != STAGE_READY || !volume_secondary_is_current(v) || !can_stand_in(secondary, links);
}

const struct volume *volume_needing_hosts(const struct state *state, struct agent_set agents,
                                          const struct agent_links *links) {
    for (const struct volume *v = NULL; agents.count && (v = state_volume_next(state, v ? v->number : 0));)
        if (volume_replicated(v) && v->phase != VOLUME_REMOVING && needs_hosts(state, v, agents, links)) return v;
    return NULL;
}
