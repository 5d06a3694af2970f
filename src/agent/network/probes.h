/* SPDX-License-Identifier: Apache-2.0
 * Pings the gateways of the peers whose copies get clients from here. A client cannot try another address, so a silent
 * machine must be passed over long before the masters give it up. The peer's kernel answers, so a restart of its agent
 * changes nothing. A second ping of full size finds a path that loses large packets. */
#ifndef CONCLAVE_AGENT_NETWORK_PROBES_H
#define CONCLAVE_AGENT_NETWORK_PROBES_H

#include "agent/network/topology.h"

struct probe_findings {
    size_t silent, narrow;             /* blocks that answer no pings, and those that answer only small ones */
    uint32_t silent_host, narrow_host; /* one of each */
};

/* Returns the socket, or -1 with errno. */
int probes_open(void);
/* Call it once a second. It reads the answers, sets `silent` of the peers, and sends the next pings. */
struct probe_findings probes_round(int fd, struct topology *p, uint32_t mtu);

#endif
