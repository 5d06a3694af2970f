/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/master_host.h"

#include <string.h>

#include "net/address.h"
#include "scheduler/node/members.h"
#include "services/spec/authority.h"

#define IPV4_MAPPED_PREFIX "::ffff:"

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

void link_master_host_update(const struct agents *a, struct agent_link *l, const struct agent *agent) {
    l->capabilities &= ~CAPABILITY_ON_MASTER_HOST;
    if ((l->capabilities & CAPABILITY_SERVES_PROXY) && is_on_master_host(a, l, agent))
        l->capabilities |= CAPABILITY_ON_MASTER_HOST;
}
