/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/interfaces.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/nexthop.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <stdio.h>
#include <string.h>

#include "agent/network/kernel/netlink.h"
#include "wire/overlay/layout.h"

#define MAKE       (NLM_F_CREATE | NLM_F_REPLACE)
#define MAC_TUNNEL 0x63 /* the second byte of a hardware address; the last four are an IPv4 address */
#define MAC_OUTER  0x64
#define MAC_INNER  0x65

#define BLACKHOLE_METRIC TUNNEL_VNI /* It is worse than that of any other route, and marks these as ours. */

/* ---- interfaces ---- */

/* An address that is given also keeps udev from changing it under the neighbours' feet. */
static void mac_put(struct netlink_request *r, unsigned type, uint8_t kind, uint32_t address) {
    const uint8_t mac[] = {
        0x02, kind, (uint8_t)(address >> 24), (uint8_t)(address >> 16), (uint8_t)(address >> 8), (uint8_t)address};
    netlink_put(r, type, mac, sizeof mac);
}

static void named_begin(struct netlink_request *r, uint16_t type, unsigned flags, const char *name) {
    netlink_begin(r, type, flags, &(struct ifinfomsg){0}, sizeof(struct ifinfomsg));
    netlink_put_text(r, IFLA_IFNAME, name);
}

void interface_name(const char *tag, uint32_t address, char ret[INTERFACE_NAME_BYTES]) {
    (void)snprintf(ret, INTERFACE_NAME_BYTES, INTERFACE_PREFIX "%.4s%08x", tag, (unsigned)address);
}

static void on_interface(void *ctx, struct netlink_bytes payload) {
    struct interface *ret = ctx;
    struct ifinfomsg fixed;
    const struct netlink_bytes all = netlink_split(payload, &fixed, sizeof fixed);
    const struct netlink_bytes vxlan = netlink_find(netlink_find(all, IFLA_LINKINFO), IFLA_INFO_DATA);
    uint64_t mac = netlink_big_endian(all, IFLA_ADDRESS);
    *ret = (struct interface){
        .index = (uint32_t)fixed.ifi_index, .mtu = netlink_u32(all, IFLA_MTU), .up = (fixed.ifi_flags & IFF_UP) != 0};
    char kind[16];
    netlink_text(netlink_find(all, IFLA_LINKINFO), IFLA_INFO_KIND, kind, sizeof kind);
    if (!strcmp(kind, "wireguard")) ret->kind = TUNNEL_WIREGUARD;
    if (!strcmp(kind, "tun")) ret->kind = TUNNEL_USERSPACE;
    if (mac >> 32 != (0x0200 | MAC_TUNNEL) || netlink_u32(vxlan, IFLA_VXLAN_ID) != TUNNEL_VNI) return;
    ret->kind = TUNNEL_VXLAN;
    ret->tunnel_port = (uint32_t)netlink_big_endian(vxlan, IFLA_VXLAN_PORT);
    ret->tunnel_host = (uint32_t)mac;
}

int interface_get(int fd, const char *name, struct interface *ret) {
    struct netlink_request r;
    *ret = (struct interface){0};
    named_begin(&r, RTM_GETLINK, 0, name);
    return netlink_call(fd, &r, on_interface, ret);
}

int interface_up(int fd, uint32_t index, uint32_t mtu) {
    const struct ifinfomsg fixed = {.ifi_index = (int)index, .ifi_flags = IFF_UP, .ifi_change = IFF_UP};
    struct netlink_request r;
    netlink_begin(&r, RTM_NEWLINK, 0, &fixed, sizeof fixed);
    netlink_put_u32(&r, IFLA_MTU, mtu);
    return netlink_call(fd, &r, NULL, NULL);
}

int interface_remove(int fd, const char *name) {
    struct netlink_request r;
    named_begin(&r, RTM_DELLINK, 0, name);
    int sys = netlink_call(fd, &r, NULL, NULL);
    return sys == ENODEV ? 0 : sys;
}

int interface_make_pair(int fd, const char *name, uint32_t address, const char *inner, int namespace_fd) {
    struct netlink_request r;
    named_begin(&r, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, name);
    mac_put(&r, IFLA_ADDRESS, MAC_OUTER, address);
    size_t info = netlink_nest(&r, IFLA_LINKINFO, NULL, 0);
    netlink_put_text(&r, IFLA_INFO_KIND, "veth");
    size_t data = netlink_nest(&r, IFLA_INFO_DATA, NULL, 0);
    size_t peer = netlink_nest(&r, VETH_INFO_PEER, &(struct ifinfomsg){0}, sizeof(struct ifinfomsg));
    netlink_put_text(&r, IFLA_IFNAME, inner);
    mac_put(&r, IFLA_ADDRESS, MAC_INNER, address);
    netlink_put_u32(&r, IFLA_NET_NS_FD, (uint32_t)namespace_fd);
    netlink_nest_end(&r, peer);
    netlink_nest_end(&r, data);
    netlink_nest_end(&r, info);
    return netlink_call(fd, &r, NULL, NULL);
}

/* With a checksum in the outer header, the receiver can merge the segments of a stream. */
int interface_make_tunnel(int fd, uint32_t host, bool bound, uint32_t port) {
    struct netlink_request r;
    named_begin(&r, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, INTERFACE_TUNNEL);
    mac_put(&r, IFLA_ADDRESS, MAC_TUNNEL, host);
    size_t info = netlink_nest(&r, IFLA_LINKINFO, NULL, 0);
    netlink_put_text(&r, IFLA_INFO_KIND, "vxlan");
    size_t data = netlink_nest(&r, IFLA_INFO_DATA, NULL, 0);
    netlink_put_u32(&r, IFLA_VXLAN_ID, TUNNEL_VNI);
    netlink_put(&r, IFLA_VXLAN_PORT, &(uint16_t){htons((uint16_t)port)}, sizeof(uint16_t));
    netlink_put(&r, IFLA_VXLAN_LEARNING, &(uint8_t){0}, 1);
    netlink_put(&r, IFLA_VXLAN_UDP_CSUM, &(uint8_t){1}, 1);
    if (bound) netlink_put_address(&r, IFLA_VXLAN_LOCAL, host);
    netlink_nest_end(&r, data);
    netlink_nest_end(&r, info);
    return netlink_call(fd, &r, NULL, NULL);
}

int interface_make_wireguard(int fd) {
    struct netlink_request r;
    named_begin(&r, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, INTERFACE_TUNNEL);
    size_t info = netlink_nest(&r, IFLA_LINKINFO, NULL, 0);
    netlink_put_text(&r, IFLA_INFO_KIND, "wireguard");
    netlink_nest_end(&r, info);
    return netlink_call(fd, &r, NULL, NULL);
}

/* ---- addresses and routes ---- */

static int address_change(int fd, uint16_t type, unsigned flags, uint32_t index, uint32_t address) {
    const struct ifaddrmsg fixed = {.ifa_family = AF_INET, .ifa_prefixlen = 32, .ifa_index = index};
    struct netlink_request r;
    netlink_begin(&r, type, flags, &fixed, sizeof fixed);
    netlink_put_address(&r, IFA_LOCAL, address);
    return netlink_call(fd, &r, NULL, NULL);
}

int interface_address_add(int fd, uint32_t index, uint32_t address) {
    return address_change(fd, RTM_NEWADDR, MAKE, index, address);
}

int interface_address_remove(int fd, uint32_t index, uint32_t address) {
    return address_change(fd, RTM_DELADDR, 0, index, address);
}

static void route_begin(struct netlink_request *r, struct ipv4_range to, uint8_t scope) {
    const struct rtmsg fixed = {.rtm_family = AF_INET,
                                .rtm_dst_len = (uint8_t)to.bits,
                                .rtm_table = RT_TABLE_MAIN,
                                .rtm_protocol = RTPROT_STATIC,
                                .rtm_scope = scope,
                                .rtm_type = RTN_UNICAST};
    netlink_begin(r, RTM_NEWROUTE, MAKE, &fixed, sizeof fixed);
    netlink_put_address(r, RTA_DST, to.base);
}

int route_add(int fd, struct ipv4_range to, uint32_t gateway, uint32_t index) {
    struct netlink_request r;
    route_begin(&r, to, gateway ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK);
    if (gateway) netlink_put_address(&r, RTA_GATEWAY, gateway);
    netlink_put_u32(&r, RTA_OIF, index);
    return netlink_call(fd, &r, NULL, NULL);
}

int blackhole_set(int fd, uint32_t block, bool wanted) {
    const struct rtmsg fixed = {.rtm_family = AF_INET,
                                .rtm_dst_len = BLOCK_BITS,
                                .rtm_table = RT_TABLE_MAIN,
                                .rtm_protocol = RTPROT_STATIC,
                                .rtm_type = RTN_BLACKHOLE};
    struct netlink_request r;
    netlink_begin(&r, wanted ? RTM_NEWROUTE : RTM_DELROUTE, wanted ? MAKE : 0, &fixed, sizeof fixed);
    netlink_put_address(&r, RTA_DST, block);
    netlink_put_u32(&r, RTA_PRIORITY, BLACKHOLE_METRIC);
    return netlink_call(fd, &r, NULL, NULL);
}

struct route_walk {
    void (*each)(void *ctx, struct ipv4_range to, uint32_t index);
    void *ctx;
};

/* A route over a next-hop object need not name its interface. Ours have their block as its id. */
static void on_route(void *ctx, struct netlink_bytes payload) {
    const struct route_walk *walk = ctx;
    struct rtmsg fixed;
    const struct netlink_bytes all = netlink_split(payload, &fixed, sizeof fixed);
    const struct ipv4_range to = {(uint32_t)netlink_big_endian(all, RTA_DST), fixed.rtm_dst_len};
    bool tunnelled = to.bits == BLOCK_BITS && netlink_u32(all, RTA_NH_ID) == to.base;
    bool blackhole = fixed.rtm_type == RTN_BLACKHOLE && netlink_u32(all, RTA_PRIORITY) == BLACKHOLE_METRIC;
    if (fixed.rtm_table == RT_TABLE_MAIN && to.bits <= 32)
        walk->each(walk->ctx, to,
                   tunnelled   ? ROUTE_TUNNELLED
                   : blackhole ? ROUTE_BLACKHOLE
                               : netlink_u32(all, RTA_OIF));
}

int routes_each(int fd, void (*each)(void *ctx, struct ipv4_range to, uint32_t index), void *ctx) {
    struct netlink_request r;
    netlink_begin(&r, RTM_GETROUTE, NLM_F_DUMP, &(struct rtmsg){.rtm_family = AF_INET}, sizeof(struct rtmsg));
    return netlink_call(fd, &r, on_route, &(struct route_walk){each, ctx});
}

/* ---- peers of the tunnel: route -> next hop -> neighbour (the block's gateway) -> forwarding entry (its host) ---- */

static int neighbour_change(int fd, uint16_t type, uint8_t family, uint32_t index, uint32_t address, uint32_t host) {
    const struct ndmsg fixed = {.ndm_family = family,
                                .ndm_ifindex = (int)index,
                                .ndm_state = NUD_PERMANENT,
                                .ndm_flags = family == AF_BRIDGE ? NTF_SELF : 0};
    struct netlink_request r;
    netlink_begin(&r, type, type == RTM_NEWNEIGH ? MAKE : 0, &fixed, sizeof fixed);
    netlink_put_address(&r, NDA_DST, address);
    mac_put(&r, NDA_LLADDR, MAC_TUNNEL, host);
    return netlink_call(fd, &r, NULL, NULL);
}

/* The kernel takes ever longer for each route that has a gateway of its own, but not for one with a next-hop object. */
int tunnel_route_add(int fd, uint32_t index, uint32_t block, uint32_t host) {
    const struct nhmsg hop = {.nh_family = AF_INET, .nh_protocol = RTPROT_STATIC, .nh_flags = host ? RTNH_F_ONLINK : 0};
    struct netlink_request r;
    int sys = host ? neighbour_change(fd, RTM_NEWNEIGH, AF_BRIDGE, index, host, host) : 0;
    if (!sys && host) sys = neighbour_change(fd, RTM_NEWNEIGH, AF_INET, index, gateway_of(block), host);
    netlink_begin(&r, RTM_NEWNEXTHOP, NLM_F_CREATE | NLM_F_EXCL, &hop, sizeof hop);
    netlink_put_u32(&r, NHA_ID, block);
    netlink_put_u32(&r, NHA_OIF, index);
    if (host) netlink_put_address(&r, NHA_GATEWAY, gateway_of(block));
    if (!sys) sys = netlink_call(fd, &r, NULL, NULL);
    if (sys && sys != EEXIST) return sys;
    route_begin(&r, (struct ipv4_range){block, BLOCK_BITS}, RT_SCOPE_UNIVERSE);
    netlink_put_u32(&r, RTA_NH_ID, block);
    return netlink_call(fd, &r, NULL, NULL);
}

/* The route goes with its next hop. */
void tunnel_route_remove(int fd, uint32_t index, uint32_t block, uint32_t host) {
    struct netlink_request r;
    netlink_begin(&r, RTM_DELNEXTHOP, 0, &(struct nhmsg){0}, sizeof(struct nhmsg));
    netlink_put_u32(&r, NHA_ID, block);
    (void)netlink_call(fd, &r, NULL, NULL);
    (void)neighbour_change(fd, RTM_DELNEIGH, AF_INET, index, gateway_of(block), host);
    if (host) (void)neighbour_change(fd, RTM_DELNEIGH, AF_BRIDGE, index, host, host);
}
