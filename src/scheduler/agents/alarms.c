/* SPDX-License-Identifier: Apache-2.0
 * The alarms about agents that only the leader can raise. */
#include <inttypes.h>

#include "base/clock.h"
#include "scheduler/agents/floating_peers.h"
#include "scheduler/agents/image_limits.h"
#include "scheduler/agents/private.h"

/* One alarm for all of them: a bad rollout of flags touches every agent at once. */
static void alarms_of_overcommitted(const struct agents *a, const struct agents_census *census, struct alarms *ret) {
    const struct agent *first = census->overcommitted ? state_agent(a->lead->state, census->first_overcommitted) : NULL;
    if (!first) return;
    alarms_add(ret, ALARM_OVERCOMMITTED, 0,
               first->uncovered ? "restore the agents' previous resources (--resources), or release some reservations: "
                                  "conclave reservation ls"
                                : "find the agents with conclave agent ls, then restore their previous resources "
                                  "(--resources) or stop some of their tasks",
               "%s exceed capacity on %" PRIu32
               " agents that reconnected with fewer resources, including %.60s on %.60s",
               first->uncovered ? "reservations" : "tasks", census->overcommitted, first->id, first->hostname);
}

void agents_alarms(struct agents *a, struct alarms *ret) {
    if (!a->lead->current) return;
    const struct agents_census *census = agents_census(a);
    agents_brake_alarms(a, ret);
    agents_health_alarms(a, ret);
    agents_vouch_alarms(a, ret);
    agents_standbys_alarms(a, ret);
    agents_fence_alarms(a, ret);
    agents_rollback_alarms(a, ret);
    alarms_of_overcommitted(a, census, ret);
    agents_twins_alarms(a, ret);
    agents_replicas_alarms(a, ret);
    agents_unknown_replica_alarms(a, census, ret);
    image_limits_alarms(a, ret);
    agents_identity_alarms(a, census, ret);
    agents_networks_alarms(a, census, ret);
    floating_ips_alarms(&census->floating_ips, a->lead->state, clock_mono_ms(), ret);
    if (census->floating_ips.count) floating_peers_alarms(a->lead->state, ret);
    agents_condition_alarms(a, census, ret);
}
