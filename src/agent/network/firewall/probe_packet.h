/* SPDX-License-Identifier: Apache-2.0
 * The packets that probe the host's firewall, and the chains of the agent's table that watch them. Pure.
 *
 * A probe is known by its low time to live and by four bytes behind its ports. One chain notes it before all firewalls,
 * and another notes it behind them and drops it. So it never reaches a program or a wire, and neither does the refusal
 * with which a firewall answers it. */
#ifndef CONCLAVE_AGENT_NETWORK_FIREWALL_PROBE_PACKET_H
#define CONCLAVE_AGENT_NETWORK_FIREWALL_PROBE_PACKET_H

#include "agent/network/kernel/connections.h"
#include "agent/network/kernel/netfilter.h"
#include "base/buf.h"

#define PROBE_BYTES       40
#define PROBE_OUTSIDE     0xc00002f7u /* 192.0.2.247 stands for the Internet. It is reserved for documentation. */
#define PROBE_ENTERED_SET "probes_entered"
#define PROBE_PASSED_SET  "probes_passed"
#define PROBE_LAST_CHAIN  "probe_sent" /* Without its rules a probe would leave the machine. */

struct probe_packet {
    uint8_t protocol; /* TCP is a SYN, and ICMP is a ping, which has no ports */
    struct socket_address from, to;
    bool vxlan;  /* It has the header of our VXLAN, whose packets are not tracked. */
    uint16_t id; /* of the IP header */
};

/* `tag` is that of the agent's table. */
void probe_packet_make(const struct probe_packet *p, const char *tag, uint8_t ret[PROBE_BYTES]);
/* Returns the element that the two sets have for it, for three seconds. */
struct set_field probe_packet_key(const struct probe_packet *p);

/* Appends the sets and chains inside the block of the table, and defines $PROBE_MARK. The table's other chains must
 * accept what has PROBE_MATCH. */
#define PROBE_MATCH "ip ttl < 3 @th,64,32 $PROBE_MARK"
void probe_rules_print(const char *tag, struct buf *ret);

#endif
