/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/tunnel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "base/text_file.h"

#define MTU_USUAL        1500
#define MTU_LEAST        576
#define ROUTE_BITS_LEAST 8 /* A wider route stands for the default one, as that of a VPN does. */

/* ---- the host ---- */

static bool is_ours(const char *interface) {
    return !strncmp(interface, INTERFACE_PREFIX, strlen(INTERFACE_PREFIX));
}

/* Without the advertised address, as behind a cloud's NAT, the first other interface counts. */
static void mtu_find(struct tunnel *t, int fd, uint32_t host) {
    struct ifaddrs *all = NULL;
    const struct ifaddrs *chosen = NULL;
    struct interface outer = {0};
    if (getifaddrs(&all) != 0) return;
    t->bound = false;
    for (const struct ifaddrs *i = all; i && !t->bound; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || is_ours(i->ifa_name)) continue;
        struct sockaddr_in in;
        memcpy(&in, i->ifa_addr, sizeof in);
        t->bound = ntohl(in.sin_addr.s_addr) == host;
        if ((t->bound || !chosen) && !(i->ifa_flags & IFF_LOOPBACK)) chosen = i;
    }
    if (chosen) (void)interface_get(fd, chosen->ifa_name, &outer);
    freeifaddrs(all);
    t->mtu = (outer.mtu > MTU_LEAST ? outer.mtu : MTU_USUAL) - TUNNEL_OVERHEAD;
}

struct route_survey {
    struct tunnel *tunnel;
    const struct topology *topology;
    size_t wanted;   /* routes through the tunnel that should be there, and are */
    uint32_t *stale; /* and the blocks of those that should not */
    size_t stale_count;
};

static void on_route(void *ctx, struct ipv4_range to, uint32_t index) {
    struct route_survey *s = ctx;
    const struct topology *p = s->topology;
    char name[IF_NAMESIZE] = "";
    if (index == ROUTE_TUNNELLED) {
        const struct peer_block *peer = topology_peer(p, to.base);
        s->wanted += peer && peer_is_remote(p, peer);
        if (peer && peer_is_remote(p, peer)) return;
        s->stale = array_grow(s->stale, s->stale_count, sizeof *s->stale);
        s->stale[s->stale_count++] = to.base;
        return;
    }
    bool overlaps = ipv4_ranges_overlap(to, p->settings.pool) || ipv4_ranges_overlap(to, p->settings.service_pool);
    if (!overlaps || to.bits < ROUTE_BITS_LEAST || s->tunnel->overlap.found) return;
    if (to.bits == 32 && address_is_of_copy(to.base) && topology_copy_at(p, to.base)) return;
    if (index && (!if_indextoname(index, name) || is_ours(name))) return;
    s->tunnel->overlap.found = true;
    s->tunnel->overlap.range = to;
    memcpy(s->tunnel->overlap.interface, name, sizeof name);
}

/* Some managers of the network remove routes that they do not know, and so does a device that is down for a moment. */
void tunnel_survey(struct tunnel *t, int fd, const struct topology *p) {
    struct route_survey s = {.tunnel = t, .topology = p};
    size_t remote = 0;
    mtu_find(t, fd, p->host);
    if (!t->mtu) t->mtu = MTU_USUAL - TUNNEL_OVERHEAD;
    t->overlap.found = false;
    bool current = routes_each(fd, on_route, &s) == 0 && t->index && t->complete && t->version == p->peers_version;
    for (size_t i = 0; current && i < s.stale_count; i++)
        tunnel_route_remove(fd, t->index, s.stale[i], 0);
    free(s.stale);
    for (size_t i = 0; current && i < p->peer_count; i++) {
        remote += peer_is_remote(p, &p->peers[i]);
        if (p->peers[i].host == p->host) (void)interface_address_add(fd, t->index, gateway_of(p->peers[i].block));
    }
    if (!current || s.wanted == remote) return;
    log_event(LOG_WARN, "network_repaired", "what=routes missing=%zu", remote - s.wanted);
    t->repairs++;
    t->complete = false;
}

/* ---- the device ---- */

static int device_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err) {
    struct interface now;
    int sys = interface_get(fd, INTERFACE_TUNNEL, &now);
    bool fits = !sys && now.tunnel_port == p->settings.tunnel_port && now.tunnel_host == p->host;
    if (fits && now.index == t->index && now.up && now.mtu == t->mtu) return 0;
    if (t->index) log_event(LOG_WARN, "network_repaired", "what=" INTERFACE_TUNNEL " mtu=%u", (unsigned)t->mtu);
    t->repairs += t->index != 0;
    t->index = 0;
    t->complete = false;
    if (!fits) {
        sys = interface_remove(fd, INTERFACE_TUNNEL);
        if (!sys) sys = interface_make_tunnel(fd, p->host, t->bound, p->settings.tunnel_port);
        if (!sys) sys = interface_get(fd, INTERFACE_TUNNEL, &now);
    }
    /* The first keeps peers off the host's IPv6 services. With the second, 127.0.0.1 answers at public ports. */
    (void)text_file_write("/proc/sys/net/ipv6/conf/" INTERFACE_TUNNEL "/disable_ipv6", "1");
    (void)text_file_write("/proc/sys/net/ipv4/conf/" INTERFACE_TUNNEL "/route_localnet", "1");
    if (!sys) sys = interface_up(fd, now.index, t->mtu);
    if (sys) return err_sys(err, sys, "making a VXLAN device at the UDP port %u", (unsigned)p->settings.tunnel_port);
    t->index = now.index;
    return 0;
}

/* ---- the routes ---- */

static bool host_is_known(const struct topology *p, uint32_t host) {
    for (size_t i = 0; i < p->peer_count; i++)
        if (p->peers[i].host == host) return true;
    return false;
}

static bool was_routed(const struct tunnel *t, const struct peer_block *peer) {
    const struct peer_block *old =
        t->routed_count ? bsearch(peer, t->routed, t->routed_count, sizeof *peer, ipv4_order) : NULL;
    return t->complete && old && old->host == peer->host;
}

static int routes_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err) {
    int failed = 0;
    for (size_t n = 0; n < t->routed_count; n++) {
        const struct peer_block *old = &t->routed[n];
        const struct peer_block *now = topology_peer(p, old->block);
        if (now && now->host == old->host) continue;
        if (old->host == p->host) (void)interface_address_remove(fd, t->index, gateway_of(old->block));
        if (peer_is_remote(p, old))
            tunnel_route_remove(fd, t->index, old->block, host_is_known(p, old->host) ? 0 : old->host);
    }
    for (size_t n = 0; n < p->peer_count; n++) {
        const struct peer_block *peer = &p->peers[n];
        if (was_routed(t, peer)) continue;
        int sys = peer->host == p->host     ? interface_address_add(fd, t->index, gateway_of(peer->block))
                  : peer_is_remote(p, peer) ? tunnel_route_add(fd, t->index, peer->block, peer->host)
                                            : 0;
        if (sys) failed = err_sys(err, sys, "routing " IPV4_FORMAT "/26 through the tunnel", IPV4_PARTS(peer->block));
    }
    free(t->routed);
    t->routed = calloc(p->peer_count + 1, sizeof *t->routed);
    CHECK(t->routed);
    if (p->peer_count) memcpy(t->routed, p->peers, p->peer_count * sizeof *t->routed);
    t->routed_count = p->peer_count;
    t->version = p->peers_version;
    t->complete = !failed;
    return failed;
}

int tunnel_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err) {
    if (ipv4_is_loopback(p->host)) return 0;
    int rc = device_follow(t, fd, p, err);
    return rc || (t->complete && t->version == p->peers_version) ? rc : routes_follow(t, fd, p, err);
}

void tunnel_done(struct tunnel *t) {
    free(t->routed);
    *t = (struct tunnel){.repairs = t->repairs};
}
