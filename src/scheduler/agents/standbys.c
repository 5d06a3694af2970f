/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/standbys.h"

#include <inttypes.h>
#include <string.h>

#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "wire/protobuf.h"

void agents_standbys_take(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__Link__Leader *report = protobuf_load(&conclave__link__leader__descriptor, payload, len, arena);
    struct member_view members[REPLICA_MEMBERS_MAX];
    struct replica_status status;
    uint32_t cut = 0;
    if (!report) return;
    replica_status(a->lead->replica, &status);
    if (a->standbys.configuration_index != status.configuration_index)
        a->standbys = (struct agents_standbys){.configuration_index = status.configuration_index};
    for (unsigned i = 0, count = members_view(a->lead, &status, members); i < count; i++)
        for (size_t k = 0; k < report->n_masters && k < REPLICA_MEMBERS_MAX; k++)
            if (members[i].id != status.node_id && !strcmp(members[i].link, report->masters[k])) cut |= 1u << i;
    cut &= standby_targets(&status.health);
    if (cut) standby_cut_report(&a->standbys.cuts[cut], agent, a->listening.now_ms, agents_ping_ms(a));
}

void agents_standbys_active(const struct agents *a, const struct replica_status *status, bool ret[STANDBY_CUTS]) {
    bool valid = a->lead->current && a->standbys.configuration_index == status->configuration_index;
    for (uint32_t cut = 0; cut < STANDBY_CUTS; cut++)
        ret[cut] = valid && standby_cut_is_active(&a->standbys.cuts[cut], a->listening.now_ms);
}

void agents_standbys_alarms(const struct agents *a, struct alarms *ret) {
    struct member_view members[REPLICA_MEMBERS_MAX];
    struct replica_status status;
    bool active[STANDBY_CUTS];
    replica_status(a->lead->replica, &status);
    agents_standbys_active(a, &status, active);
    uint32_t targets = standby_targets(&status.health);
    for (unsigned i = 0, count = members_view(a->lead, &status, members); i < count; i++) {
        const struct agent *agent = NULL;
        char host[64];
        for (uint32_t cut = 1; cut < STANDBY_CUTS && !agent; cut++)
            if (active[cut] && ((cut & targets) >> i & 1))
                agent = state_agent(a->lead->state, a->standbys.cuts[cut].agent);
        if (!agent) continue;
        printable_copy(host, sizeof host, agent->hostname);
        alarms_add(ret, ALARM_STANDBY_LINK_BROKEN, 0,
                   "open the port to all agents, and check the firewalls and routes between the two hosts. Keep the "
                   "leader running until this is fixed",
                   "agents such as %s cannot reach master %" PRIu64 " at %.64s, so a failover could disconnect them",
                   host, members[i].id, members[i].link);
        alarms_last_about(ret, members[i].id);
    }
}
