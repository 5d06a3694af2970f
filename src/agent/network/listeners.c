/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/listeners.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/public_addresses.h"

#define TAKEN_MS    10000
#define WORD_DIGITS 8

struct scan {
    struct topology *topology;
    const struct tenants *tenants;
    const struct slab_table *wanted;
    bool udp;
    uint64_t now_ms;
};

/* The kernel prints each four bytes of an address as one number of this processor. */
static uint32_t word_read(const char *digits) {
    char word[WORD_DIGITS + 1] = "";
    memcpy(word, digits, WORD_DIGITS);
    return ntohl((uint32_t)strtoul(word, NULL, 16));
}

bool listener_read(const char *line, struct listener *ret) {
    char local[33], port[5], state[3], inode[11] = "";
    if (sscanf(line, "%*[ 0-9]: %32[0-9A-F]:%4[0-9A-F] %*s %2[0-9A-F] %*s %*s %*s %*s %*s %10[0-9]", local, port, state,
               inode) < 3)
        return false;
    size_t len = strlen(local);
    if (len < WORD_DIGITS) return false;
    ret->address = word_read(local + len - WORD_DIGITS);
    ret->port = (uint32_t)strtoul(port, NULL, 16);
    ret->state = (uint32_t)strtoul(state, NULL, 16);
    ret->inode = (uint32_t)strtoul(inode, NULL, 10);
    ret->mark = 0;
    ret->ipv4 = len == WORD_DIGITS || strspn(local, "0") == len ||
                (len == sizeof local - 1 && strspn(local, "0") >= 16 && word_read(local + 16) == 0xffff);
    return true;
}

/* `bound` is the address of the public port, as in its route. ruleset.c says which addresses 0 stands for. */
static bool would_lose_clients(const struct topology *p, const struct listener *l, uint32_t bound) {
    if (!l->ipv4 || !l->address) return l->ipv4 && public_addresses_here(&p->settings, bound);
    if (!public_addresses_allow(&p->settings, bound, l->address)) return false;
    if (!bound && ipv4_is_loopback(p->host)) bound = p->host;
    if (bound) return l->address == bound;
    return !topology_peer(p, l->address) && (!ipv4_is_loopback(l->address) || l->address == INADDR_LOOPBACK);
}

static void on_listener(void *ctx, const struct listener *l) {
    const struct scan *scan = ctx;
    struct topology *p = scan->topology;
    uint32_t key = l->port << 1 | scan->udp;
    const uint32_t *bound = slab_get(scan->wanted, key);
    if (!bound || (scan->udp && l->state != TCP_CLOSE) || !would_lose_clients(p, l, *bound)) return;
    bool of_host = !(l->mark & SOCKET_MARK_MASK) || (l->mark & ~SOCKET_MARK_MASK);
    if (!of_host && !tenants_have_port(scan->tenants, (uint16_t)l->port)) return;
    uint64_t *seen_ms = slab_get(&p->ports_taken, key);
    p->stale_all |= !seen_ms;
    *(uint64_t *)(seen_ms ? seen_ms : slab_put(&p->ports_taken, key)) = scan->now_ms;
}

/* TCP's listeners come first, so its connections need not be read. */
static void file_scan(struct scan *scan, const char *path) {
    FILE *file = fopen(path, "re");
    char line[512];
    for (struct listener l; file && fgets(line, sizeof line, file);) {
        if (!listener_read(line, &l)) continue;
        if (!scan->udp && l.state != TCP_LISTEN) break;
        on_listener(scan, &l);
    }
    if (file) (void)fclose(file);
}

static void protocol_look(struct topology *p, const struct tenants *tenants, bool udp, const struct slab_table *wanted,
                          uint64_t now_ms) {
    struct scan scan = {p, tenants, wanted, udp, now_ms};
    if (listeners_list(udp, on_listener, &scan)) return;
    file_scan(&scan, udp ? "/proc/net/udp" : "/proc/net/tcp");
    file_scan(&scan, udp ? "/proc/net/udp6" : "/proc/net/tcp6");
}

void listeners_look(struct topology *p, const struct tenants *tenants, uint64_t now_ms) {
    const struct held_network *public = topology_network(p, NETWORK_PUBLIC);
    struct slab_table wanted;
    bool protocols[2] = {false, false};
    const uint64_t *seen_ms;
    slab_init(&wanted, sizeof(uint32_t));
    for (size_t i = 0; public && i < public->view.service_count; i++) {
        const Conclave__Networks__Service *s = public->view.services[i]->parsed;
        const Conclave__Networks__Route *route;
        for (size_t k = 0; (route = service_route(s, k)); k++) {
            if (!topology_opens(p, s, k) || slab_get(&wanted, route_port(route))) continue;
            *(uint32_t *)slab_put(&wanted, route_port(route)) = route->address;
            protocols[route->udp != 0] = true;
        }
    }
    if (protocols[0]) protocol_look(p, tenants, false, &wanted, now_ms);
    if (protocols[1]) protocol_look(p, tenants, true, &wanted, now_ms);
    for (uint64_t key = 0; (seen_ms = slab_next(&p->ports_taken, key, &key)); key++) {
        if (slab_get(&wanted, key) && now_ms < *seen_ms + TAKEN_MS) continue;
        slab_drop(&p->ports_taken, key);
        p->stale_all = true;
    }
    slab_done(&wanted);
}
