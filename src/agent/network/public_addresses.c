/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/public_addresses.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

static const struct ipv4_range loopback = {127u << 24, 8};

bool public_addresses_allow(const struct network_settings *s, uint32_t bound, uint32_t address) {
    for (size_t i = 0; i < s->public_address_count; i++)
        if (ipv4_range_has(s->public_addresses[i], address)) return true;
    return s->public_address_count == 0 || ipv4_is_loopback(bound);
}

bool public_addresses_here(const struct network_settings *s, uint32_t bound) {
    struct ifaddrs *all;
    bool found = false;
    if (bound || !s->public_address_count) return public_addresses_allow(s, bound, bound);
    for (size_t i = 0; i < s->public_address_count; i++)
        if (ipv4_ranges_overlap(s->public_addresses[i], loopback)) return true;
    if (getifaddrs(&all) != 0) return true;
    for (const struct ifaddrs *i = all; i && !found; i = i->ifa_next) {
        struct sockaddr_in in;
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET) continue;
        memcpy(&in, i->ifa_addr, sizeof in);
        found = public_addresses_allow(s, 0, ntohl(in.sin_addr.s_addr));
    }
    freeifaddrs(all);
    return found;
}

/* nft refuses a set whose ranges overlap. Of two that do, one has the other. */
static bool is_covered(const struct ipv4_range *all, size_t count, size_t i) {
    for (size_t k = 0; k < count; k++) {
        bool goes_first = k < i ? all[k].bits <= all[i].bits : all[k].bits < all[i].bits;
        if (goes_first && ipv4_ranges_overlap(all[k], all[i])) return true;
    }
    return false;
}

static void set_define(const char *name, const struct ipv4_range *all, size_t count, struct buf *ret) {
    (void)buf_printf(ret, "define %s = {", name);
    for (size_t i = 0, printed = 0; i < count; i++)
        if (!is_covered(all, count, i))
            (void)buf_printf(ret, "%s " IPV4_FORMAT "/%u", printed++ ? "," : "", IPV4_PARTS(all[i].base),
                             (unsigned)all[i].bits);
    (void)buf_append_str(ret, " }\n");
}

void public_addresses_define(const struct network_settings *s, struct buf *ret) {
    struct ipv4_range all[PUBLIC_ADDRESSES_MAX + 1];
    size_t count = s->public_address_count;
    if (!count) {
        (void)buf_append_str(ret, "define PUBLIC = 0.0.0.1-255.255.255.255\ndefine PUBLIC_BOUND = $PUBLIC\n");
        return;
    }
    memcpy(all, s->public_addresses, count * sizeof *all);
    all[count] = loopback;
    set_define("PUBLIC", all, count, ret);
    set_define("PUBLIC_BOUND", all, count + 1, ret);
}
