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
#include "base/clock.h"
#include "base/log.h"
#include "base/text_file.h"

#define MTU_USUAL        1500
#define MTU_LEAST        576
#define START_PAUSE_MS   5000 /* after wireguard-go has failed, since the agent waits for its start */
#define HASTE_MS         5000 /* after which WireGuard repeats a handshake by itself */
#define HASTE_PAUSE_MS   700  /* less than lies between two pings */
#define ROUTE_BITS_LEAST 8    /* A wider route stands for the default one, as that of a VPN does. */

/* ---- the host ---- */

static bool is_ours(const char *interface) {
    return !strncmp(interface, INTERFACE_PREFIX, strlen(INTERFACE_PREFIX));
}

/* An earlier agent at this host's address keeps its blocks until it is forgotten. WireGuard peers accept those source
 * addresses only with the earlier agent's key, so the device must not have them: masquerading could choose one. */
static bool is_predecessor(const struct tunnel *t, const struct topology *p, const struct peer_block *block) {
    if (!p->settings.encrypted || !memcmp(block->key, t->public_key, sizeof block->key)) return false;
    for (size_t i = 0; i < p->peer_count; i++)
        if (p->peers[i].host == p->host && !memcmp(p->peers[i].key, t->public_key, sizeof block->key)) return true;
    return false;
}

static bool is_own_block(const struct tunnel *t, const struct topology *p, const struct peer_block *block) {
    return block && block->host == p->host && !is_predecessor(t, p, block);
}

/* The device outlives this process and its views, so only the kernel knows all of its addresses. A leftover would be
 * the source of pings and masqueraded connections, and no peer would have a route back to it. */
static void stale_addresses_remove(const struct tunnel *t, int fd, const struct topology *p) {
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0) return;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || strcmp(i->ifa_name, INTERFACE_TUNNEL) != 0) continue;
        struct sockaddr_in in;
        memcpy(&in, i->ifa_addr, sizeof in);
        const uint32_t address = ntohl(in.sin_addr.s_addr);
        if (!is_own_block(t, p, topology_peer(p, address))) (void)interface_address_remove(fd, t->index, address);
    }
    freeifaddrs(all);
}

/* Adding comes first, because a device that loses its last address also loses its routes. Returns an errno. */
static int addresses_follow(const struct tunnel *t, int fd, const struct topology *p) {
    int sys = 0;
    for (size_t i = 0; !sys && i < p->peer_count; i++)
        if (is_own_block(t, p, &p->peers[i])) sys = interface_address_add(fd, t->index, gateway_of(p->peers[i].block));
    if (!sys) stale_addresses_remove(t, fd, p);
    return sys;
}

/* Without the advertised address, as behind a cloud's NAT, the first other interface counts. */
static void mtu_find(struct tunnel *t, int fd, const struct topology *p) {
    struct ifaddrs *all = NULL;
    const struct ifaddrs *chosen = NULL;
    struct interface outer = {0};
    t->overhead = p->settings.encrypted ? WIREGUARD_OVERHEAD : TUNNEL_OVERHEAD;
    if (!t->mtu) t->mtu = MTU_USUAL - t->overhead;
    if (getifaddrs(&all) != 0) return;
    t->bound = false;
    for (const struct ifaddrs *i = all; i && !t->bound; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || is_ours(i->ifa_name)) continue;
        struct sockaddr_in in;
        memcpy(&in, i->ifa_addr, sizeof in);
        t->bound = ntohl(in.sin_addr.s_addr) == p->host;
        if ((t->bound || !chosen) && !(i->ifa_flags & IFF_LOOPBACK)) chosen = i;
    }
    if (chosen) (void)interface_get(fd, chosen->ifa_name, &outer);
    freeifaddrs(all);
    t->mtu = (outer.mtu > MTU_LEAST ? outer.mtu : MTU_USUAL) - t->overhead;
}

struct blocks {
    uint32_t *items;
    size_t count;
};

static void blocks_add(struct blocks *list, uint32_t block) {
    list->items = array_grow(list->items, list->count, sizeof block);
    list->items[list->count++] = block;
}

static void on_blackhole(void *ctx, struct ipv4_range to, uint32_t index) {
    if (index == ROUTE_BLACKHOLE) blocks_add(ctx, to.base);
}

void tunnel_blackholes_remove(int fd) {
    struct blocks found = {0};
    (void)routes_each(fd, on_blackhole, &found);
    for (size_t i = 0; i < found.count; i++)
        (void)blackhole_set(fd, found.items[i], false);
    free(found.items);
}

struct route_survey {
    struct tunnel *tunnel;
    const struct topology *topology;
    size_t wanted;              /* routes through the tunnel that should be there, and are */
    struct blocks stale;        /* and those that should not */
    size_t blackholes, guarded; /* all, and those of present peers */
};

static void on_route(void *ctx, struct ipv4_range to, uint32_t index) {
    struct route_survey *s = ctx;
    const struct topology *p = s->topology;
    char name[IF_NAMESIZE] = "";
    if (index == ROUTE_TUNNELLED || index == ROUTE_BLACKHOLE) {
        const struct peer_block *peer = topology_peer(p, to.base);
        bool remote = peer && peer_is_remote(p, peer);
        *(index == ROUTE_TUNNELLED ? &s->wanted : &s->guarded) += remote;
        s->blackholes += index == ROUTE_BLACKHOLE;
        if (index == ROUTE_TUNNELLED && !remote) blocks_add(&s->stale, to.base);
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
    mtu_find(t, fd, p);
    t->overlap.found = false;
    bool current = routes_each(fd, on_route, &s) == 0 && t->index && t->complete && t->version == p->peers_version;
    for (size_t i = 0; current && i < s.stale.count; i++)
        tunnel_route_remove(fd, t->index, s.stale.items[i], 0);
    free(s.stale.items);
    if (current && s.blackholes && !p->settings.encrypted) tunnel_blackholes_remove(fd);
    for (size_t i = 0; current && i < p->peer_count; i++)
        remote += peer_is_remote(p, &p->peers[i]);
    if (current) (void)addresses_follow(t, fd, p);
    if (current && s.guarded < remote) t->guarded = false;
    if (!current || s.wanted == remote) return;
    log_event(LOG_WARN, "network_repaired", "what=routes missing=%zu", remote - s.wanted);
    t->repairs++;
    t->complete = false;
}

/* ---- the device ---- */

static bool is_encrypted(enum tunnel_kind kind) {
    return kind == TUNNEL_WIREGUARD || kind == TUNNEL_USERSPACE;
}

static bool device_fits(const struct interface *now, const struct topology *p) {
    if (p->settings.encrypted) return is_encrypted(now->kind);
    return now->tunnel_port == p->settings.tunnel_port && now->tunnel_host == p->host;
}

/* wireguard-go would not say that its port is taken. */
static int encrypted_make(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                          struct err *err) {
    if (!means->key) return err_set(err, ERR_NOT_FOUND, "cannot encrypt traffic because %s", means->lack);
    int sys = udp_port_try(p->settings.tunnel_port);
    if (sys) return err_sys(err, sys, "opening UDP port %u for WireGuard", (unsigned)p->settings.tunnel_port);
    if (clock_mono_ms() >= t->start_ms) {
        if (wireguard_make(fd, means->meta_fd, means->groups, &t->start_failure) == 0) return 0;
        t->start_ms = clock_mono_ms() + START_PAUSE_MS;
    }
    *err = t->start_failure;
    return err->code;
}

static int device_fail(const struct topology *p, int sys, struct err *err) {
    return err_sys(err, sys, "creating a %s device on UDP port %u", p->settings.encrypted ? "WireGuard" : "VXLAN",
                   (unsigned)p->settings.tunnel_port);
}

/* The old device goes even if no new one can be made, so nothing is sent in the clear instead. */
static int device_replace(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                          struct interface *ret, struct err *err) {
    int sys = interface_remove(fd, INTERFACE_TUNNEL);
    int rc = !sys && p->settings.encrypted ? encrypted_make(t, fd, p, means, err) : 0;
    if (rc) return rc;
    if (!sys && !p->settings.encrypted) sys = interface_make_tunnel(fd, p->host, t->bound, p->settings.tunnel_port);
    if (!sys) sys = interface_get(fd, INTERFACE_TUNNEL, ret);
    return sys ? device_fail(p, sys, err) : 0;
}

static int device_follow(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                         struct err *err) {
    struct interface now;
    bool fits = interface_get(fd, INTERFACE_TUNNEL, &now) == 0 && device_fits(&now, p);
    if (t->index && is_encrypted(t->kind) != p->settings.encrypted) t->index = 0; /* That is no repair. */
    if (fits && now.index == t->index && now.up && now.mtu == t->mtu) return 0;
    if (t->index) log_event(LOG_WARN, "network_repaired", "what=" INTERFACE_TUNNEL " mtu=%u", (unsigned)t->mtu);
    t->repairs += t->index != 0;
    t->index = 0;
    t->complete = false;
    int rc = fits ? 0 : device_replace(t, fd, p, means, &now, err);
    if (rc) return rc;
    /* The first keeps peers off the host's IPv6 services. With the second, 127.0.0.1 answers at public ports. */
    (void)text_file_write("/proc/sys/net/ipv6/conf/" INTERFACE_TUNNEL "/disable_ipv6", "1");
    (void)text_file_write("/proc/sys/net/ipv4/conf/" INTERFACE_TUNNEL "/route_localnet", "1");
    int sys = interface_up(fd, now.index, t->mtu);
    if (sys) return device_fail(p, sys, err);
    if (now.kind != t->kind && (is_encrypted(now.kind) || is_encrypted(t->kind)))
        log_event(LOG_INFO, "network_encryption", "by=%s",
                  now.kind == TUNNEL_WIREGUARD   ? "kernel"
                  : now.kind == TUNNEL_USERSPACE ? "wireguard-go"
                                                 : "nothing");
    t->index = now.index;
    t->kind = now.kind;
    return 0;
}

/* ---- the routes ---- */

static bool host_is_known(const struct topology *p, uint32_t host) {
    for (size_t i = 0; i < p->peer_count; i++)
        if (p->peers[i].host == host) return true;
    return false;
}

/* Returns what the kernel has of that block, or NULL. */
static const struct peer_block *routed_find(const struct tunnel *t, const struct peer_block *peer) {
    const struct peer_block *old =
        t->routed_count ? bsearch(peer, t->routed, t->routed_count, sizeof *peer, ipv4_order) : NULL;
    return t->complete && old && old->host == peer->host ? old : NULL;
}

static int blackholes_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err) {
    bool whole = !t->guarded;
    if (t->guarded && t->complete && t->version == p->peers_version) return 0;
    t->guarded = false;
    for (const struct peer_block *peer = p->peers; peer < p->peers + p->peer_count; peer++) {
        int sys =
            peer_is_remote(p, peer) && (whole || !routed_find(t, peer)) ? blackhole_set(fd, peer->block, true) : 0;
        if (sys) return err_sys(err, sys, "adding a blackhole route for " IPV4_FORMAT "/26", IPV4_PARTS(peer->block));
    }
    t->guarded = true;
    return 0;
}

static bool key_is_known(const struct topology *p, const struct peer_block *old) {
    const struct peer_block *now = topology_peer(p, old->block);
    if (now && !memcmp(now->key, old->key, sizeof old->key)) return true;
    for (size_t i = 0; i < p->peer_count; i++)
        if (!memcmp(p->peers[i].key, old->key, sizeof old->key)) return true;
    return false;
}

/* A new process sets all anew, since it does not know which peers have gone. That costs one handshake with each. */
static int peers_follow(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                        struct err *err) {
    struct wireguard_change c;
    if (!means->key) return err_set(err, ERR_NOT_FOUND, "cannot encrypt traffic because %s", means->lack);
    wireguard_change_begin(&c, t->kind, means->meta_fd);
    if (!t->complete) wireguard_reset(&c, means->key, p->settings.tunnel_port);
    for (size_t n = 0; t->complete && n < t->routed_count; n++)
        if (tunnel_key_is_set(t->routed[n].key) && !key_is_known(p, &t->routed[n]))
            wireguard_peer_remove(&c, t->routed[n].key);
    for (size_t n = 0; n < p->peer_count; n++) {
        const struct peer_block *peer = &p->peers[n], *old = routed_find(t, peer);
        if (peer_is_remote(p, peer) && tunnel_key_is_set(peer->key) &&
            (!old || memcmp(old->key, peer->key, sizeof old->key) != 0))
            wireguard_block_add(&c, peer->key, peer->host, p->settings.tunnel_port, peer->block);
    }
    int sys = wireguard_change_end(&c);
    t->told_ms = clock_mono_ms();
    t->port = p->settings.tunnel_port;
    memcpy(t->public_key, means->key->public_key, sizeof t->public_key);
    if (!sys) return 0;
    /* A device that takes no settings must not keep a peer that is to be shut out. */
    (void)interface_remove(fd, INTERFACE_TUNNEL);
    t->index = 0;
    t->complete = false;
    t->start_ms = clock_mono_ms() + START_PAUSE_MS;
    (void)err_sys(&t->start_failure, sys, "configuring WireGuard peers and UDP port %u", (unsigned)t->port);
    *err = t->start_failure;
    return err->code;
}

/* Two machines that learn of a key at the same moment may begin their handshakes at once, and then both fail. A peer
 * that is added anew begins another. The machine with the lower key does so after one lost ping, the other after
 * two. */
static void handshakes_hasten(struct tunnel *t, const struct topology *p, const struct tunnel_means *means) {
    struct wireguard_change c;
    uint64_t now_ms = clock_mono_ms();
    bool begun = false;
    if (now_ms > t->told_ms + HASTE_MS || now_ms < t->hastened_ms + HASTE_PAUSE_MS) return;
    for (const struct peer_block *peer = p->peers, *end = peer + p->peer_count; peer < end; peer++) {
        unsigned turn = memcmp(t->public_key, peer->key, sizeof peer->key) < 0 ? 2 : 3; /* with the ping under way */
        if (peer->missed != turn || peer->silent || !tunnel_key_is_set(peer->key)) continue;
        if (!begun) wireguard_change_begin(&c, t->kind, means->meta_fd);
        begun = true;
        wireguard_peer_remove(&c, peer->key);
        for (const struct peer_block *same = p->peers; same < end; same++)
            if (!memcmp(same->key, peer->key, sizeof peer->key))
                wireguard_block_add(&c, same->key, same->host, t->port, same->block);
    }
    if (!begun) return;
    t->hastened_ms = now_ms;
    if (wireguard_change_end(&c) != 0) t->complete = false;
}

static int routes_follow(struct tunnel *t, int fd, const struct topology *p, struct err *err) {
    int failed = addresses_follow(t, fd, p);
    if (failed) failed = err_sys(err, failed, "adding a gateway address to the tunnel");
    for (size_t n = 0; n < t->routed_count; n++) {
        const struct peer_block *old = &t->routed[n];
        const struct peer_block *now = topology_peer(p, old->block);
        if (now && now->host == old->host) continue;
        if (peer_is_remote(p, old))
            tunnel_route_remove(fd, t->index, old->block, host_is_known(p, old->host) ? 0 : old->host);
    }
    for (size_t n = 0; n < p->peer_count; n++) {
        const struct peer_block *peer = &p->peers[n];
        if (routed_find(t, peer) || !peer_is_remote(p, peer)) continue;
        int sys = tunnel_route_add(fd, t->index, peer->block, p->settings.encrypted ? 0 : peer->host);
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

int tunnel_follow(struct tunnel *t, int fd, const struct topology *p, const struct tunnel_means *means,
                  struct err *err) {
    if (ipv4_is_loopback(p->host)) return 0;
    bool encrypted = p->settings.encrypted;
    if (encrypted != (t->overhead == WIREGUARD_OVERHEAD)) mtu_find(t, fd, p);
    if (!encrypted) t->guarded = false;
    int unguarded = encrypted ? blackholes_follow(t, fd, p, err) : 0, rc = device_follow(t, fd, p, means, err);
    if (rc) return rc;
    if (encrypted && (!means->key || t->port != p->settings.tunnel_port ||
                      memcmp(t->public_key, means->key->public_key, sizeof t->public_key) != 0))
        t->complete = false;
    if (encrypted && t->complete && t->version == p->peers_version) handshakes_hasten(t, p, means);
    if (t->complete && t->version == p->peers_version) return unguarded;
    rc = encrypted ? peers_follow(t, fd, p, means, err) : 0;
    if (rc == 0) rc = routes_follow(t, fd, p, err);
    return rc ? rc : unguarded;
}

void tunnel_done(struct tunnel *t) {
    free(t->routed);
    *t = (struct tunnel){.repairs = t->repairs};
}
