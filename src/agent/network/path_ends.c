/* SPDX-License-Identifier: Apache-2.0
 * Tells the probes of the host's firewall (firewall/paths.h) which paths the stacks of this machine use. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "agent/network/private.h"
#include "agent/network/public_addresses.h"

static void copies_note(const struct topology *p, struct path_ends *ret) {
    for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
        ret->copies = true;
        ret->copies_leave |= !QUEUE_ENTRY(q, struct local_copy, in_topology)->attachment->isolated;
    }
}

static void blocks_note(const struct topology *p, unsigned turn, struct path_ends *ret) {
    for (size_t i = 0; i < p->peer_count && !ret->block; i++)
        if (p->peers[i].host == p->host) ret->block = p->peers[i].block;
    for (size_t i = 0; i < p->peer_count && !ret->peer_host; i++) {
        const struct peer_block *peer = &p->peers[(turn + i) % p->peer_count];
        if (!peer_is_remote(p, peer)) continue;
        ret->peer_host = peer->host;
        ret->peer_block = peer->block;
    }
}

/* Returns an address of the uplink at which a port with that address in its route answers, or 0. */
static uint32_t uplink_address(const struct topology *p, const struct ifaddrs *all, const char *uplink,
                               uint32_t bound) {
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        struct sockaddr_in in;
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || strcmp(i->ifa_name, uplink) != 0) continue;
        memcpy(&in, i->ifa_addr, sizeof in);
        uint32_t address = ntohl(in.sin_addr.s_addr);
        if ((!bound || bound == address) && public_addresses_allow(&p->settings, bound, address)) return address;
    }
    return 0;
}

static void public_port_note(const struct fabric *f, unsigned turn, struct path_ends *ret) {
    const struct topology *p = &f->topology;
    const struct held_network *public = topology_network(p, NETWORK_PUBLIC);
    char uplink[IF_NAMESIZE];
    struct ifaddrs *all;
    if (!public || ipv4_is_loopback(p->host)) return;
    if (!if_indextoname(route_toward(f->routes_fd, PROBE_OUTSIDE).index, uplink) || getifaddrs(&all) != 0) return;
    for (size_t i = 0, count = public->view.service_count; i < count && !ret->public_port.address; i++) {
        const Conclave__Networks__Service *s = public->view.services[(turn + i) % count]->parsed;
        for (size_t k = 0, routes = s->n_routes + s->n_local_routes; k < routes && !ret->public_port.address; k++) {
            size_t place = (turn / count + k) % routes;
            const Conclave__Networks__Route *route = service_route(s, place);
            if (!route->n_serving || !topology_opens(p, s, place) || slab_get(&p->ports_taken, route_port(route)))
                continue;
            ret->public_port =
                (struct socket_address){uplink_address(p, all, uplink, route->address), (uint16_t)route->port};
            ret->public_udp = route->udp;
        }
    }
    freeifaddrs(all);
}

void path_ends_probe(struct fabric *f) {
    const struct topology *p = &f->topology;
    char table[RULES_TABLE_BYTES];
    struct path_ends ends = {.table = table,
                             .tag = p->tag,
                             .host = p->host,
                             .tunnel_index = f->tunnel.index,
                             .tunnel_port = p->settings.tunnel_port,
                             .encrypted = p->settings.encrypted};
    rules_table_name(p->tag, table);
    if (!paths_judge(&f->paths, f->firewall_fd, table, &p->settings)) return;
    copies_note(p, &ends);
    blocks_note(p, f->paths.turn, &ends);
    public_port_note(f, f->paths.turn, &ends);
    paths_probe(&f->paths, f->routes_fd, f->firewall_fd, &ends);
}
