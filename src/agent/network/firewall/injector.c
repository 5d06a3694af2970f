/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/firewall/injector.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>

#include <linux/if_tun.h>
#include <linux/pkt_cls.h>
#include <linux/rtnetlink.h>
#include <linux/tc_act/tc_mirred.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "agent/network/kernel/interfaces.h"
#include "agent/network/kernel/netlink.h"
#include "base/text_file.h"
#include "wire/overlay/layout.h"

#define DEVICE_MTU     1500
#define INGRESS_HANDLE TC_H_MAJ(TC_H_INGRESS)
#define IP_ID_OFFSET   4

uint32_t injector_copy(uint32_t block) {
    return block + BLOCK_SPAN - 1;
}

uint32_t injector_neighbour(uint32_t block) {
    return block;
}

/* ---- the device ---- */

void injector_close(struct injector *in) {
    if (in->open && in->device_fd >= 0) (void)close(in->device_fd);
    if (in->open && in->raw_fd >= 0) (void)close(in->raw_fd);
    *in = (struct injector){0};
}

static int device_make(struct injector *in, int fd, const char *tag, uint32_t block) {
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    struct interface made;
    char path[64];
    *in = (struct injector){.open = true, .block = block, .raw_fd = -1};
    (void)snprintf(request.ifr_name, sizeof request.ifr_name, INTERFACE_PREFIX "%.4s-probe", tag);
    if ((in->device_fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC)) < 0 ||
        ioctl(in->device_fd, TUNSETIFF, &request) != 0 ||
        (in->raw_fd = socket(AF_INET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_RAW)) < 0)
        return errno;
    (void)snprintf(path, sizeof path, "/proc/sys/net/ipv6/conf/%s/disable_ipv6", request.ifr_name);
    (void)text_file_write(path, "1");
    (void)snprintf(path, sizeof path, "/proc/sys/net/ipv4/conf/%s/forwarding", request.ifr_name);
    (void)text_file_write(path, "1");
    int sys = interface_get(fd, request.ifr_name, &made);
    in->index = made.index;
    if (!sys) sys = interface_address_add(fd, in->index, gateway_of(block));
    return sys ? sys : interface_up(fd, in->index, DEVICE_MTU);
}

int injector_follow(struct injector *in, int fd, const char *tag, uint32_t block) {
    if (in->block != block) injector_close(in);
    int sys = in->open ? 0 : device_make(in, fd, tag, block);
    if (!sys) sys = route_add(fd, (struct ipv4_range){injector_copy(block), 32}, 0, in->index);
    if (!sys) sys = route_add(fd, (struct ipv4_range){injector_neighbour(block), 32}, 0, in->index);
    if (sys) injector_close(in);
    return sys;
}

/* ---- its filters. The entrance is the priority of its filter, and the id in the IP header of its packets. ---- */

static int ingress_make(const struct injector *in, int fd) {
    const struct tcmsg fixed = {
        .tcm_ifindex = (int)in->index, .tcm_handle = INGRESS_HANDLE, .tcm_parent = TC_H_INGRESS};
    struct netlink_request r;
    netlink_begin(&r, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, &fixed, sizeof fixed);
    netlink_put_text(&r, TCA_KIND, "ingress");
    int sys = netlink_call(fd, &r, NULL, NULL);
    return sys == EEXIST ? 0 : sys;
}

static void filter_begin(struct netlink_request *r, uint16_t type, const struct injector *in, enum entrance entrance) {
    const struct tcmsg fixed = {.tcm_ifindex = (int)in->index,
                                .tcm_parent = INGRESS_HANDLE,
                                .tcm_info = (uint32_t)entrance << 16 | htons(ETH_P_IP)};
    netlink_begin(r, type, type == RTM_NEWTFILTER ? NLM_F_CREATE : 0, &fixed, sizeof fixed);
    netlink_put_text(r, TCA_KIND, "u32");
}

static int filter_make(const struct injector *in, int fd, enum entrance entrance, uint32_t index) {
    const struct tc_u32_key key = {.mask = htonl(0xffff0000), .val = htonl(entrance << 16), .off = IP_ID_OFFSET};
    const struct tc_mirred redirect = {.action = TC_ACT_STOLEN, .eaction = TCA_INGRESS_REDIR, .ifindex = index};
    uint8_t selector[sizeof(struct tc_u32_sel) + sizeof key] = {[offsetof(struct tc_u32_sel, flags)] = TC_U32_TERMINAL,
                                                                [offsetof(struct tc_u32_sel, nkeys)] = 1};
    struct netlink_request r;
    memcpy(selector + sizeof(struct tc_u32_sel), &key, sizeof key);
    filter_begin(&r, RTM_NEWTFILTER, in, entrance);
    size_t options = netlink_nest(&r, TCA_OPTIONS, NULL, 0);
    netlink_put(&r, TCA_U32_SEL, selector, sizeof selector);
    size_t actions = netlink_nest(&r, TCA_U32_ACT, NULL, 0), first = netlink_nest(&r, 1, NULL, 0);
    netlink_put_text(&r, TCA_ACT_KIND, "mirred");
    size_t parameters = netlink_nest(&r, TCA_ACT_OPTIONS | NLA_F_NESTED, NULL, 0);
    netlink_put(&r, TCA_MIRRED_PARMS, &redirect, sizeof redirect);
    netlink_nest_end(&r, parameters);
    netlink_nest_end(&r, first);
    netlink_nest_end(&r, actions);
    netlink_nest_end(&r, options);
    return netlink_call(fd, &r, NULL, NULL);
}

int injector_lead(struct injector *in, int fd, enum entrance entrance, uint32_t index) {
    struct netlink_request r;
    if (in->leads[entrance] == index) return 0;
    filter_begin(&r, RTM_DELTFILTER, in, entrance);
    if (in->leads[entrance]) (void)netlink_call(fd, &r, NULL, NULL);
    int sys = index ? ingress_make(in, fd) : 0;
    if (index && !sys) sys = filter_make(in, fd, entrance, index);
    in->leads[entrance] = sys ? 0 : index;
    return sys;
}

/* ---- packets ---- */

void injector_send(const struct injector *in, enum entrance entrance, struct probe_packet packet, const char *tag) {
    const struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(packet.to.address)};
    uint8_t bytes[PROBE_BYTES];
    packet.id = (uint16_t)entrance;
    probe_packet_make(&packet, tag, bytes);
    if (entrance == ENTRANCE_HOST)
        (void)sendto(in->raw_fd, bytes, sizeof bytes, 0, (const struct sockaddr *)&to, sizeof to);
    else if (entrance == ENTRANCE_COPY || in->leads[entrance])
        (void)!write(in->device_fd, bytes, sizeof bytes);
}

static void on_route(void *ctx, struct netlink_bytes payload) {
    struct route_found *ret = ctx;
    struct rtmsg fixed;
    const struct netlink_bytes all = netlink_split(payload, &fixed, sizeof fixed);
    ret->local = fixed.rtm_type == RTN_LOCAL;
    if (fixed.rtm_type != RTN_UNICAST) return;
    ret->index = netlink_u32(all, RTA_OIF);
    ret->source = (uint32_t)netlink_big_endian(all, RTA_PREFSRC);
}

struct route_found route_toward(int fd, uint32_t address) {
    struct netlink_request r;
    struct route_found found = {0};
    netlink_begin(&r, RTM_GETROUTE, 0, &(struct rtmsg){.rtm_family = AF_INET, .rtm_dst_len = 32}, sizeof(struct rtmsg));
    netlink_put_address(&r, RTA_DST, address);
    (void)netlink_call(fd, &r, on_route, &found);
    return found;
}
