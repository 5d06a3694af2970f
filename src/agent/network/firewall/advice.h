/* SPDX-License-Identifier: Apache-2.0
 * The commands that make a host's firewalls let stacks through, now and after a reload. Pure.
 *
 * They accept all that is forwarded from or to our interfaces, which the agent's own table judges anyway. Of the host
 * itself they open the name servers, pings and the tunnel's port, where the firewall can tell those apart.
 * What the host sends to a virtual address is matched by the pool, since it still has the default route's interface. */
#ifndef CONCLAVE_AGENT_NETWORK_FIREWALL_ADVICE_H
#define CONCLAVE_AGENT_NETWORK_FIREWALL_ADVICE_H

#include "agent/network/firewall/filters.h"
#include "wire/overlay/layout.h"

#define ADVICE_BYTES 1024

struct advice_wanted {
    bool hooks[FILTER_HOOKS]; /* at which probes were dropped */
    bool pings;               /* Those of peers are among them. */
    bool tunnel_open;         /* Its probes passed, so the rules for its port stay as they are. */
    const struct network_settings *settings;
};

/* `ret` is one line that never ends within a command. `ret_names` is as in " (ufw, nftables)", or "". */
void advice_make(const struct filters *f, const struct advice_wanted *wanted, char *ret_names, size_t names_size,
                 char ret[ADVICE_BYTES]);

#endif
