/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/kernel/sockets.h"

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "agent/network/kernel/netlink.h"

struct visit {
    void (*each)(void *ctx, const struct listener *listener);
    void *ctx;
};

static void on_socket(void *ctx, struct netlink_bytes payload) {
    const struct visit *visit = ctx;
    struct inet_diag_msg socket = {0};
    uint32_t mark = netlink_u32(netlink_split(payload, &socket, sizeof socket), INET_DIAG_MARK);
    const uint32_t *words = socket.id.idiag_src;
    bool is_v4 = socket.idiag_family == AF_INET;
    bool is_mapped_or_any = !words[0] && !words[1] && (words[2] == htonl(0xffff) || (!words[2] && !words[3]));
    const struct listener listener = {.address = ntohl(words[is_v4 ? 0 : 3]),
                                      .port = ntohs(socket.id.idiag_sport),
                                      .state = socket.idiag_state,
                                      .inode = socket.idiag_inode,
                                      .mark = mark,
                                      .ipv4 = is_v4 || is_mapped_or_any};
    visit->each(visit->ctx, &listener);
}

bool listeners_list(bool udp, void (*each)(void *ctx, const struct listener *listener), void *ctx) {
    static const uint8_t families[] = {AF_INET, AF_INET6};
    struct visit visit = {each, ctx};
    int fd = netlink_open(NETLINK_SOCK_DIAG);
    bool told = false;
    if (fd < 0) return false;
    for (size_t i = 0; i < sizeof families; i++) {
        const struct inet_diag_req_v2 wanted = {.sdiag_family = families[i],
                                                .sdiag_protocol = udp ? IPPROTO_UDP : IPPROTO_TCP,
                                                .idiag_states = 1u << (udp ? TCP_CLOSE : TCP_LISTEN)};
        struct netlink_request r;
        netlink_begin(&r, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, &wanted, sizeof wanted);
        told |= netlink_call(fd, &r, on_socket, &visit) == 0;
    }
    (void)close(fd);
    return told;
}
