/* SPDX-License-Identifier: Apache-2.0 */
#include "net/own_address.h"

#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "base/ipv4.h"

#define FLOATING_LIFETIME_S 5 /* as in examples/floating-ip */

static enum host_address_kind kind_of(struct nlmsghdr *message, uint32_t address) {
    struct ifaddrmsg *header = NLMSG_DATA(message);
    struct ifa_cacheinfo times = {.ifa_valid = UINT32_MAX};
    uint32_t local = 0;
    ssize_t left = (ssize_t)IFA_PAYLOAD(message);
    for (struct rtattr *a = IFA_RTA(header); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
        if (a->rta_type == IFA_LOCAL) memcpy(&local, RTA_DATA(a), sizeof local);
        if (a->rta_type == IFA_CACHEINFO) memcpy(&times, RTA_DATA(a), sizeof times);
    }
    if (ntohl(local) != address) return HOST_ADDRESS_ABSENT;
    bool floats = header->ifa_prefixlen == 32 && times.ifa_valid <= FLOATING_LIFETIME_S;
    return floats ? HOST_ADDRESS_FLOATING : HOST_ADDRESS_OWN;
}

static enum host_address_kind dump_search(int fd, uint32_t address) {
    struct nlmsghdr buffer[512];
    for (ssize_t left; (left = recv(fd, buffer, sizeof buffer, MSG_DONTWAIT)) > 0;) {
        for (struct nlmsghdr *message = buffer; NLMSG_OK(message, left); message = NLMSG_NEXT(message, left)) {
            if (message->nlmsg_type != RTM_NEWADDR) return HOST_ADDRESS_ABSENT;
            enum host_address_kind kind = kind_of(message, address);
            if (kind != HOST_ADDRESS_ABSENT) return kind;
        }
    }
    return HOST_ADDRESS_ABSENT;
}

enum host_address_kind host_address_kind(uint32_t address) {
    const struct {
        struct nlmsghdr header;
        struct ifaddrmsg body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = RTM_GETADDR, .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 {.ifa_family = AF_INET}};
    enum host_address_kind kind = HOST_ADDRESS_ABSENT;
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) return kind;
    if (send(fd, &request, sizeof request, 0) > 0) kind = dump_search(fd, address);
    (void)close(fd);
    return kind;
}

static bool is_floating(const struct address *address) {
    uint32_t number;
    return ipv4_parse(address->host, strlen(address->host), &number) && !ipv4_is_loopback(number) &&
           host_address_kind(number) == HOST_ADDRESS_FLOATING;
}

void own_address_first(struct address *ret) {
    uv_interface_address_t *list;
    int n = 0;
    (void)snprintf(ret->host, sizeof ret->host, "127.0.0.1");
    if (uv_interface_addresses(&list, &n) != 0) return;
    for (int i = 0; i < n; i++)
        if (!list[i].is_internal && list[i].address.address4.sin_family == AF_INET) {
            if (host_address_kind(ntohl(list[i].address.address4.sin_addr.s_addr)) == HOST_ADDRESS_FLOATING) continue;
            (void)uv_ip4_name(&list[i].address.address4, ret->host, sizeof ret->host);
            break;
        }
    uv_free_interface_addresses(list, n);
}

static bool route_source(const struct address *peer, struct address *ret) {
    struct addrinfo *found = NULL;
    struct sockaddr_storage own;
    socklen_t len = sizeof own;
    if (getaddrinfo(peer->host, "9", &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found) != 0) return false;
    int fd = socket(found->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool known = fd >= 0 && connect(fd, found->ai_addr, found->ai_addrlen) == 0 &&
                 getsockname(fd, (struct sockaddr *)&own, &len) == 0;
    if (known) address_from_sockaddr((struct sockaddr *)&own, ret);
    if (fd >= 0) (void)close(fd);
    freeaddrinfo(found);
    return known;
}

bool own_address_towards(const struct address *peer, struct address *ret) {
    char interface[IF_NAMESIZE];
    struct address source = {0};
    if (!route_source(peer, &source)) return false;
    /* The kernel prefers the oldest address, which is the floating one after the host's own has been replaced. */
    if (is_floating(&source) && (own_address_interface(&source, interface) || !own_address_on(interface, &source)))
        return false;
    *ret = source;
    return true;
}

bool own_address_default(struct address *ret) {
    static const struct address far_away = {.host = "192.0.2.1"}; /* only the default route leads there */
    return own_address_towards(&far_away, ret);
}

int own_address_interface(const struct address *address, char ret[IF_NAMESIZE]) {
    struct ifaddrs *all;
    int rc = ERR_NOT_FOUND;
    if (getifaddrs(&all) != 0) return ERR_IO;
    for (const struct ifaddrs *i = all; i && rc; i = i->ifa_next) {
        struct address found;
        if (!i->ifa_addr || (i->ifa_addr->sa_family != AF_INET && i->ifa_addr->sa_family != AF_INET6)) continue;
        address_from_sockaddr(i->ifa_addr, &found);
        if (strcmp(found.host, address->host) != 0) continue;
        (void)snprintf(ret, IF_NAMESIZE, "%s", i->ifa_name);
        rc = 0;
    }
    freeifaddrs(all);
    return rc;
}

bool own_address_on(const char *interface, struct address *ret) {
    struct ifaddrs *all;
    bool found = false;
    if (getifaddrs(&all) != 0) return false;
    for (const struct ifaddrs *i = all; i && !found; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || strcmp(i->ifa_name, interface) != 0) continue;
        address_from_sockaddr(i->ifa_addr, ret);
        found = strncmp(ret->host, "169.254.", strlen("169.254.")) != 0 && !is_floating(ret);
    }
    freeifaddrs(all);
    return found;
}

/* The route lookup is much cheaper than listing the interfaces, but it misses secondary addresses. */
bool own_address_lacks(const struct address *address) {
    struct sockaddr_storage numeric;
    struct address canonical, source;
    char interface[IF_NAMESIZE];
    if (address_to_sockaddr(address, &numeric, NULL) != 0 || address_is_loopback(address)) return false;
    address_from_sockaddr((struct sockaddr *)&numeric, &canonical);
    if (route_source(&canonical, &source) && strcmp(source.host, canonical.host) == 0) return false;
    return own_address_interface(&canonical, interface) == ERR_NOT_FOUND;
}
