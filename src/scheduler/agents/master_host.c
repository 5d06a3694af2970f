/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/master_host.h"

#include <string.h>

#include "net/address.h"
#include "scheduler/agents/private.h"
#include "scheduler/node/members.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/services.h"
#include "services/spec/authority.h"

#define IPV4_MAPPED_PREFIX "::ffff:"

/* The agent has CAPABILITY_ON_MASTER_HOST only because of the time before a restore. It cannot claim this either. */
#define CAPABILITY_ON_FORMER_MASTER_HOST (UINT64_C(1) << 61)

static bool has_host(const char *endpoint, const char *host) {
    struct address address;
    return address_parse(endpoint, 0, 0, &address, NULL) == 0 && !strcmp(address.host, host);
}

static bool is_master_address(const struct leader *lead, const char *host) {
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    if (!strncmp(host, IPV4_MAPPED_PREFIX, strlen(IPV4_MAPPED_PREFIX))) host += strlen(IPV4_MAPPED_PREFIX);
    replica_status(lead->replica, &status);
    for (unsigned i = 0, count = members_view(lead, &status, views); i < count; i++)
        if (has_host(views[i].http, host) || has_host(views[i].link, host) || has_host(status.peers[i].address, host))
            return true;
    return false;
}

/* An agent can advertise any address, so its connection must also come from a master's host. The connection alone is
 * not enough, because that host may be the NAT gateway of other hosts. */
static bool is_on_master_host(const struct agents *a, const struct agent_link *l, const struct agent *agent) {
    const struct address *peer = agents_link_peer(l);
    struct address advertised;
    if (address_parse(agent->http, 0, 0, &advertised, NULL) || !is_master_address(a->lead, advertised.host))
        return false;
    return address_is_loopback(peer) || is_master_address(a->lead, peer->host);
}

static bool selects_only_as_master(const struct version *version, const struct agent *agent) {
    const char *hosts = version ? spec_proxy_hosts(version->parsed) : NULL;
    return hosts && proxy_hosts_include(hosts, agent->id, true) && !proxy_hosts_include(hosts, agent->id, false);
}

/* A restore clears the capabilities, so only a copy of the proxy shows that the host had a master. The removal of a
 * master leaves them, so its host does not qualify. */
static bool had_master_before_restore(const struct state *state, const struct agent *agent) {
    if (agent->capabilities) return agent->capabilities & CAPABILITY_ON_FORMER_MASTER_HOST;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (task->in_slot && !task->kill_wanted && selects_only_as_master(copy_version(state, task), agent))
            return true;
    return false;
}

void link_master_host_recall(const struct agents *a, struct agent_link *l, const struct agent *agent) {
    l->capabilities &= ~CAPABILITY_ON_FORMER_MASTER_HOST;
    if (agent && had_master_before_restore(a->lead->state, agent)) l->capabilities |= CAPABILITY_ON_FORMER_MASTER_HOST;
}

void link_capabilities_take(struct agent_link *l, uint64_t capabilities) {
    l->capabilities &= CAPABILITY_ON_FORMER_MASTER_HOST;
    l->capabilities |= capabilities & ~CAPABILITY_ON_FORMER_MASTER_HOST;
}

static bool proxy_needs_master_host(const struct state *state, const struct agent *agent) {
    for (const struct service *v = NULL; (v = state_service_next(state, v ? v->number : 0));)
        if (!v->removed && selects_only_as_master(state_version(state, v->version), agent)) return true;
    return false;
}

void link_master_host_update(const struct agents *a, struct agent_link *l, const struct agent *agent) {
    const bool is_former = l->capabilities & CAPABILITY_ON_FORMER_MASTER_HOST;
    l->capabilities &= ~(CAPABILITY_ON_MASTER_HOST | CAPABILITY_ON_FORMER_MASTER_HOST);
    if (!(l->capabilities & CAPABILITY_SERVES_PROXY)) return;
    if (is_on_master_host(a, l, agent))
        l->capabilities |= CAPABILITY_ON_MASTER_HOST;
    else if (is_former && proxy_needs_master_host(a->lead->state, agent))
        l->capabilities |= CAPABILITY_ON_MASTER_HOST | CAPABILITY_ON_FORMER_MASTER_HOST;
}

bool agent_is_on_former_master_host(const struct agent *agent) {
    return agent->capabilities & CAPABILITY_ON_FORMER_MASTER_HOST;
}
