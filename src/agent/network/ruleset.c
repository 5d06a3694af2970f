/* SPDX-License-Identifier: Apache-2.0
 * The fixed part of the agent's table. rules.c adds the elements, a set for each network and a chain for each copy. */
#include <stdio.h>
#include <string.h>

#include "agent/network/firewall/probe_packet.h"
#include "agent/network/kernel/connections.h"
#include "agent/network/public_addresses.h"
#include "agent/network/rules.h"
#include "wire/overlay/visitors.h"

static const char sets[] =
    "map services { type ipv4_addr : verdict; }\n"
    "map starting { type ipv4_addr . ipv4_addr : verdict; }\n"
    "map backends { type ipv4_addr . classid : ipv4_addr; }\n"
    "map open_ports { type inet_proto . inet_service : verdict; }\n"
    "map bound_ports { type ipv4_addr . inet_proto . inet_service : verdict; }\n"
    "map port_backends { type inet_service . classid : ipv4_addr . inet_service; }\n"
    "map copy_ports { type inet_proto . inet_service : ipv4_addr . inet_service; }\n"
    "map copies { type ifname : verdict; }\n"
    "set selves { type ipv4_addr . ipv4_addr; }\n"
    "set hosts { type ipv4_addr; }\n"
    "set blocks { type ipv4_addr; }\n"
    "set virtuals { type ipv4_addr; }\n"
    "set of_roles { type mark . ipv4_addr; }\n"
    "set " RULES_FLOWS_SET " { type ipv4_addr . ipv4_addr . inet_proto . inet_service . inet_service;\n"
    "  flags dynamic, timeout; timeout 5m; size 4096; }\n"
    "set " RULES_UNLISTED_SET " { type ipv4_addr; flags dynamic, timeout; timeout 5m; size 1048576; }\n"
    "chain refuse { meta l4proto tcp reject with tcp reset; reject; }\n";

/* These come before connections are tracked. A copy sends only from its own address, reaches nothing on the host's
 * loopback, and cannot put packets into a tunnel by itself. Only peers may send to the tunnel, and the addresses of
 * copies come by no other way. */
static const char guards[] =
    "chain guard_copy {\n"
    "  fib saddr . iif oif missing drop\n"
    "  udp dport $TUNNEL_PORT @th,96,24 $VNI drop\n"
    "}\n"
    "chain guard_ours { ip saddr 127.0.0.0/8 drop; ip daddr 127.0.0.0/8 drop; iifname $OWN goto guard_copy; }\n"
    "chain guard_tunnel { ip saddr != @hosts drop; notrack; }\n"
    "chain raw_in {\n"
    "  type filter hook prerouting priority -300;\n"
    "  iifname $OURS goto guard_ours\n"
    "%s"
    "  udp dport $TUNNEL_PORT @th,96,24 $VNI goto guard_tunnel\n"
    "  " PROBE_MATCH " accept\n"
    "  iifname != \"lo\" ip saddr & $BLOCK_MASK @blocks drop\n"
    "  iifname != \"lo\" ip daddr & $BLOCK_MASK @blocks drop\n"
    "}\n"
    "chain raw_out {\n"
    "  type filter hook output priority -300;\n"
    "%s"
    "  udp dport $TUNNEL_PORT @th,96,24 $VNI notrack\n"
    "  " CONNECTION_PROMPT_MATCH " notrack\n"
    "}\n";

/* WireGuard judges its own packets, so to track them would only cost time. */
#define WIREGUARD_IN  "  udp dport $TUNNEL_PORT ip saddr @hosts notrack accept\n"
#define WIREGUARD_OUT "  udp sport $TUNNEL_PORT udp dport $TUNNEL_PORT notrack accept\n"

/* The priority lets the host's own translations go first. A packet for 127.0.0.1 that comes from outside is left for
 * the kernel to drop. A port is public at all addresses but those of $PRIVATE: an agent that shares its host has only
 * its own, and name servers keep theirs. A public client that a gateway has marked gets its address from visitors.h. */
static const char translations[] =
    "chain published {\n"
    "  ip daddr $PUBLIC_BOUND ip daddr . meta l4proto . th dport vmap @bound_ports\n"
    "  ip daddr $PRIVATE return\n"
    "  th dport 53 ip daddr & $BLOCK_MASK @blocks return\n"
    "  meta l4proto { tcp, udp } dnat ip addr . port to meta l4proto . th dport map @copy_ports\n"
    "  ip daddr $PUBLIC meta l4proto . th dport vmap @open_ports\n"
    "}\n"
    "chain nat_in {\n"
    "  type nat hook prerouting priority -95;\n"
    "  iifname $OWN ip daddr . ip saddr vmap @starting\n"
    "  iifname $OWN ip daddr vmap @services\n"
    "  ip daddr != 127.0.0.0/8 fib daddr type local goto published\n"
    "}\n"
    "chain nat_out {\n"
    "  type nat hook output priority -95;\n"
    "  ip daddr vmap @services\n"
    "  fib daddr type local goto published\n"
    "}\n"
    "chain nat_source {\n"
    "  type nat hook postrouting priority 95;\n"
    "  oifname $OWN ip dscp $VISITOR ip saddr & $IN_BLOCK == $GATEWAY ip saddr & $BLOCK_MASK @blocks"
    " snat to ip saddr & 0.255.255.255 | " VISITOR_NETWORK "\n"
    "  ip saddr . ip saddr @selves oifname != $OURS masquerade fully-random\n"
    "  oifname $TUNNEL ip saddr & $BLOCK_MASK != @blocks masquerade fully-random\n"
    "  oifname $OURS ip saddr 127.0.0.0/8 masquerade fully-random\n"
    "  ip saddr . ip daddr @selves masquerade fully-random\n"
    "}\n";

/* An unanswered connection and a UDP flow stay with their copy while they send, and at most three minutes longer. They
 * are listed by the tuple of their replies, which is final behind nat_source. The answer to a program of the host does
 * not pass this hook, so its connection is struck off when it closes. An update of a full set ends its rule. */
#define FLOW "{ ct reply ip saddr . ct reply ip daddr . meta l4proto . ct reply proto-src . ct reply proto-dst }"
static const char witness[] = "chain flow_note {\n"
                              "  meta l4proto tcp ct state established delete @" RULES_FLOWS_SET " " FLOW " accept\n"
                              "  ct direction reply accept\n"
                              "  meta l4proto { tcp, udp } update @" RULES_FLOWS_SET " " FLOW " accept\n"
                              "  meta l4proto { tcp, udp } update @" RULES_UNLISTED_SET " { ip daddr }\n"
                              "}\n"
                              "chain witness {\n"
                              "  type filter hook postrouting priority 110;\n"
                              "  tcp flags & (syn | fin | rst) == 0 accept\n"
                              "  ct status dnat ct reply ip saddr $POOL goto flow_note\n"
                              "}\n";

/* A connection is judged once, on the machine that begins it. The chain of a copy accepts its networks, and then goes
 * to `outside`, `refuse` or `anywhere`. Of the two pools only what is in use is ours, and the rest is outside.
 * Every packet of a public client is marked, because the copy's machine may take any of them for the first one. */
static const char policy[] = "chain outside {\n"
                             "  ct original ip daddr @virtuals goto refuse\n"
                             "  ct status dnat accept\n"
                             "  oifname $OURS goto refuse\n"
                             "  ip daddr & $BLOCK_MASK @blocks goto refuse\n"
                             "  accept\n"
                             "}\n"
                             "chain anywhere {\n"
                             "  ct original ip daddr @virtuals accept\n"
                             "  ip daddr & $BLOCK_MASK @blocks accept\n"
                             "  goto outside\n"
                             "}\n"
                             "chain from_copy { ct state != new drop; iifname vmap @copies; drop; }\n"
                             "chain to_copy { iifname $OURS accept; ct status dnat accept; drop; }\n"
                             "chain to_tunnel { ct status dnat accept; drop; }\n"
                             "chain " RULES_MAIN_CHAIN " {\n"
                             "  type filter hook forward priority -10;\n"
                             "  tcp flags & syn == syn oifname $TUNNEL tcp option maxseg size set rt mtu\n"
                             "  oifname $TUNNEL iifname != $OURS ip saddr != { " PRIVATE_IPV4_RANGES " }"
                             " ip dscp set $VISITOR\n"
                             "  ct state established,related accept\n"
                             "  " PROBE_MATCH " accept\n"
                             "  iifname $OWN goto from_copy\n"
                             "  oifname $OWN goto to_copy\n"
                             "  oifname $TUNNEL goto to_tunnel\n"
                             "  iifname $TUNNEL drop\n"
                             "}\n";

/* The socket of a task on the host's network has the mark of its role (role_marks.h). It reaches public ports, and
 * else only that role's addresses. The mark is taken off before the tunnel, so a packet for the tunnel's port that
 * still has one was made by a task. Agents that share a kernel each judge what goes to their own copies. */
static const char tasks[] = "chain task_inward {\n"
                            "  ct status dnat ct original ip daddr != @virtuals accept\n"
                            "  meta mark . ct original ip daddr @of_roles accept\n"
                            "  goto refuse\n"
                            "}\n"
                            "chain from_task {\n"
                            "  ct state established,related accept\n"
                            "  meta mark $MARK_OF_ALL accept\n"
                            "  meta mark & $MARKS_OF_OTHERS != 0 accept\n"
                            "  udp dport $TUNNEL_PORT @th,96,24 $VNI drop\n"
                            "  %s goto task_inward\n"
                            "  oifname $OWN goto task_inward\n"
                            "  oifname $TUNNEL goto task_inward\n"
                            "}\n"
                            "chain from_host { type filter hook output priority -10; meta mark != 0 goto from_task; }\n"
                            "chain unmark {\n"
                            "  type filter hook postrouting priority 120;\n"
                            "  meta mark != 0 meta mark & $MARKS_OF_OTHERS == 0 oifname $TUNNEL meta mark set 0\n"
                            "}\n";

void rules_table_name(const char *tag, char ret[RULES_TABLE_BYTES]) {
    bool alone = !strcmp(tag, TAG_ALONE);
    (void)snprintf(ret, RULES_TABLE_BYTES, "conclave%s%.4s", alone ? "" : "_", alone ? "" : tag);
}

void ruleset_print_removal(const char *tag, struct buf *ret) {
    char table[RULES_TABLE_BYTES];
    rules_table_name(tag, table);
    (void)buf_printf(ret, "add table ip %s\ndelete table ip %s\n", table, table);
}

static void range_define(const char *name, struct ipv4_range range, struct buf *ret) {
    (void)buf_printf(ret, "define %s = " IPV4_FORMAT "/%u\n", name, IPV4_PARTS(range.base), (unsigned)range.bits);
}

/* Older versions of nft take no numgen in a key, so the choice passes through the priority of the first packet. 0.9.8
 * takes no key with more parts than its value, so that number also tells the protocol. The drop is for a packet that
 * meets a change between its two lookups. Its sender tries again. */
#define CHOOSE  "meta priority set numgen random mod %u"
#define TO_PORT " dnat ip addr . port to th dport . meta priority map @port_backends"
static void picks_print(struct buf *ret) {
    for (unsigned n = 1; n <= NETVIEW_COPIES_MAX; n++) {
        (void)buf_printf(ret, "chain pick%u { " CHOOSE " dnat to ip daddr . meta priority map @backends; drop; }\n", n,
                         n);
        (void)buf_printf(ret, "chain port%u { meta l4proto tcp " CHOOSE TO_PORT "; ", n, n);
        (void)buf_printf(ret, "meta l4proto udp " CHOOSE " offset %u" TO_PORT "; drop; }\n", n, RULES_UDP_PLACES);
    }
}

void ruleset_print(const struct topology *p, struct buf *ret) {
    bool shares = ipv4_is_loopback(p->host);
    char table[RULES_TABLE_BYTES];
    rules_table_name(p->tag, table);
    public_addresses_define(&p->settings, ret);
    range_define("POOL", p->settings.pool, ret);
    (void)buf_printf(ret, "define BLOCK_MASK = " IPV4_FORMAT "\n", IPV4_PARTS(block_of(UINT32_MAX)));
    (void)buf_printf(ret, "define IN_BLOCK = 0.0.0.%u\ndefine GATEWAY = 0.0.0.%u\ndefine VISITOR = %u\n",
                     BLOCK_SPAN - 1, (unsigned)gateway_of(0), VISITOR_DSCP);
    if (shares)
        (void)buf_printf(ret, "define PRIVATE = { 0.0.0.0-" IPV4_FORMAT ", " IPV4_FORMAT "-255.255.255.255 }\n",
                         IPV4_PARTS(p->host - 1), IPV4_PARTS(p->host + 1));
    else
        (void)buf_append_str(ret, "define PRIVATE = 127.0.0.2-127.255.255.255\n");
    (void)buf_printf(ret, "define TUNNEL_PORT = %u\ndefine VNI = %u\n", (unsigned)p->settings.tunnel_port, TUNNEL_VNI);
    (void)buf_printf(ret, "define OURS = \"" INTERFACE_PREFIX "*\"\ndefine OWN = \"" INTERFACE_PREFIX "%s*\"\n",
                     p->tag);
    (void)buf_printf(ret, "define MARK_OF_ALL = 0x%x\ndefine MARKS_OF_OTHERS = 0x%x\n", MARK_OF_ALL, ~SOCKET_MARK_MASK);
    (void)buf_printf(ret, "define TUNNEL = \"" INTERFACE_TUNNEL "\"\ntable ip %s {\n%s", table, sets);
    probe_rules_print(p->tag, ret);
    picks_print(ret);
    if (p->settings.roles_apart)
        (void)buf_printf(ret, tasks, shares ? "ip daddr . ip daddr @selves" : "ip daddr & $BLOCK_MASK @blocks");
    (void)buf_printf(ret, guards, p->settings.encrypted ? WIREGUARD_IN : "",
                     p->settings.encrypted ? WIREGUARD_OUT : "");
    (void)buf_printf(ret, "%s%s%s}\n", translations, witness, policy);
}
