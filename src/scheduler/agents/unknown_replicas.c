/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/unknown_replicas.h"

#include <inttypes.h>

#include "base/check.h"
#include "scheduler/agents/private.h"
#include "scheduler/planner/replica_verdict.h"

uint32_t agents_unknown_replicas(struct agents *a, const struct agent *agent,
                                 struct unknown_replica ret[REPLICA_PORTS]) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    uint32_t count = 0;
    for (size_t i = 0; l && l->volumes.reported && i < l->replicas.count; i++) {
        const struct replica_view *view = &l->replicas.reports[i].view;
        if (replica_verdict(a->lead->state, agent, view) == REPLICA_UNKNOWN)
            ret[count++] = (struct unknown_replica){view, uuid_same(view->mark, l->replicas.discarded)};
    }
    return count;
}

uint32_t agents_unknown_replica_count(struct agents *a, const struct agent *agent) {
    struct unknown_replica replicas[REPLICA_PORTS];
    return agents_unknown_replicas(a, agent, replicas);
}

bool agents_replica_is_gone(struct agents *a, const struct agent *agent, const uint8_t mark[16]) {
    const struct agent_link *l = agents_link_of(a, agent->number);
    if (!l || !l->volumes.reported) return false;
    for (size_t i = 0; i < l->replicas.count; i++)
        if (uuid_same(l->replicas.reports[i].view.mark, mark)) return false;
    return true;
}

bool agents_unknown_replica_remove(struct agents *a, const struct agent *agent, const struct replica_view *view) {
    struct agent_link *l = agents_link_of(a, agent->number);
    CHECK(l && replica_verdict(a->lead->state, agent, view) == REPLICA_UNKNOWN);
    if (uuid_is_set(l->replicas.discarded) && !uuid_same(l->replicas.discarded, view->mark)) return false;
    memcpy(l->replicas.discarded, view->mark, sizeof view->mark);
    agents_link_due(a, l, DUE_VOLUMES);
    return true;
}

void agents_unknown_replica_alarms(struct agents *a, const struct agents_census *census, struct alarms *ret) {
    const struct state *state = a->lead->state;
    const struct agent *agent = state_agent(state, census->first_with_unknown_replica);
    struct unknown_replica replicas[REPLICA_PORTS];
    if (!agent || !agents_unknown_replicas(a, agent, replicas)) return;
    alarms_add(ret, ALARM_VOLUME_UNKNOWN_REPLICA, 0,
               state_config(state)->level < REPLICA_ADOPT_LEVEL
                   ? "list the replicas with conclave volume ls --unknown. To use their data again, run conclave "
                     "config set level 5 before you redeploy. To delete one, run conclave volume rm --unknown"
                   : "list the replicas with conclave volume ls --unknown, save any data that you need, and delete "
                     "them with conclave volume rm --unknown",
               "%.60s keeps a replica of volume %.60s that the masters cannot account for (%" PRIu32 " in the cluster)",
               agent->hostname, replicas[0].view->name, census->unknown_replicas);
}
