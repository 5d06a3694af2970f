/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/verdicts.h"

#include <netinet/in.h>

#include "agent/network/public_addresses.h"

#define NAME_SERVER_PORT 53

struct port_use {
    uint32_t service, bound;        /* of a public port: the virtual address, and the address as in its route */
    struct socket_address own_copy; /* of a port that the copy has among its resources */
};

/* ---- what the topology has ---- */

static void *entry_of(struct slab_table *table, uint64_t key) {
    void *known = slab_get(table, key);
    return known ? known : slab_put(table, key);
}

static void copies_note(struct verdicts *v, const uint32_t *addresses, size_t count) {
    v->crowded |= count >= NETVIEW_COPIES_MAX;
    for (size_t i = 0; i < count; i++)
        (void)entry_of(&v->copies, addresses[i]);
}

static void service_note(struct verdicts *v, const Conclave__Networks__Service *s) {
    const Conclave__Networks__Route *route;
    copies_note(v, s->serving, s->n_serving);
    copies_note(v, s->others, s->n_others);
    for (size_t i = 0; (route = service_route(s, i)); i++) {
        if (!topology_opens(v->topology, s, i) || slab_get(&v->topology->ports_taken, route_port(route))) continue;
        struct port_use *use = entry_of(&v->port_uses, route_port(route));
        if (!use->service) *use = (struct port_use){.service = s->address, .bound = route->address};
    }
}

void verdicts_prepare(struct verdicts *v) {
    const struct topology *p = v->topology;
    slab_done(&v->copies);
    slab_done(&v->port_uses);
    v->crowded = false;
    for (size_t i = 0; i < p->network_count; i++)
        for (size_t k = 0; k < p->networks[i]->view.service_count; k++)
            service_note(v, p->networks[i]->view.services[k]->parsed);
    for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
        const struct local_copy *copy = QUEUE_ENTRY(q, struct local_copy, in_topology);
        if (topology_copy_at(p, copy->attachment->address) != copy) continue;
        copies_note(v, &copy->attachment->address, 1);
        for (size_t i = 0; i < copy->port_count; i++) {
            const struct container_port *port = &copy->mappings[i];
            struct port_use *use = entry_of(&v->port_uses, (uint32_t)port->host << 1 | port->udp);
            use->own_copy = (struct socket_address){copy->attachment->address, port->inside};
        }
    }
}

/* ---- where the rules would send it. This follows the chains `published` and `nat_in` of ruleset.c. ---- */

enum way { WAY_NONE /* They do not translate it. */, WAY_SAME, WAY_OTHER };

static bool is_same(struct socket_address a, struct socket_address b) {
    return a.address == b.address && a.port == b.port;
}

static bool is_own(const struct verdicts *v, uint32_t address) {
    return ipv4_is_loopback(address) || slab_get(&v->own_addresses, address);
}

static enum way service_way(const struct topology *p, uint32_t address, struct socket_address server) {
    enum way way = WAY_NONE;
    for (size_t i = 0; way != WAY_SAME && i < p->network_count; i++) {
        const struct netview_service *found = netview_service(&p->networks[i]->view, address);
        if (!found) continue;
        const Conclave__Networks__Service *s = found->parsed;
        bool leads = s->n_serving ? addresses_have(s->serving, s->n_serving, server.address)
                                  : addresses_have(s->others, s->n_others, server.address);
        way = leads ? WAY_SAME : WAY_OTHER;
    }
    return way;
}

static enum way route_way(const struct topology *p, uint32_t service, uint32_t port, struct socket_address server) {
    const struct held_network *public = topology_network(p, NETWORK_PUBLIC);
    const struct netview_service *found = public ? netview_service(&public->view, service) : NULL;
    const Conclave__Networks__Route *route;
    for (size_t i = 0; found && (route = service_route(found->parsed, i)); i++)
        if (route_port(route) == port && route->inside == server.port &&
            addresses_have(route->serving, route->n_serving, server.address))
            return WAY_SAME;
    return WAY_OTHER;
}

static enum way way_of(const struct verdicts *v, struct socket_address called, bool udp, struct socket_address server) {
    const struct topology *p = v->topology;
    uint32_t port = (uint32_t)called.port << 1 | udp, address = called.address;
    if (!is_own(v, address))
        return ipv4_range_has(p->settings.service_pool, address) ? service_way(p, address, server) : WAY_NONE;
    const struct port_use *use = slab_get(&v->port_uses, port);
    if (!use) return WAY_NONE;
    bool allowed = public_addresses_allow(&p->settings, use->bound, address);
    if (use->service && use->bound == address && allowed) return route_way(p, use->service, port, server);
    if (ipv4_is_loopback(p->host) ? address != p->host : ipv4_is_loopback(address) && address != INADDR_LOOPBACK)
        return WAY_NONE;
    if (called.port == NAME_SERVER_PORT && topology_peer(p, address)) return WAY_NONE;
    if (use->own_copy.address) return is_same(use->own_copy, server) ? WAY_SAME : WAY_OTHER;
    return use->bound || !allowed ? WAY_NONE : route_way(p, use->service, port, server);
}

/* ---- verdicts ---- */

/* A server of others may lie in the pool, and agents that share a host see each other's connections. */
static bool is_ours(const struct verdicts *v, const struct connection *c) {
    const struct topology *p = v->topology;
    uint32_t server = c->server.address;
    if (slab_get(&v->departures, server)) return true;
    if (ipv4_is_loopback(p->host) && c->called.address != p->host && !topology_copy_at(p, c->client.address))
        return false;
    return topology_peer(p, server) ||
           (ipv4_range_has(p->settings.pool, server) && way_of(v, c->called, c->udp, c->server) != WAY_NONE);
}

static bool untranslated_is_stale(const struct verdicts *v, const struct connection *c) {
    const struct topology *p = v->topology;
    bool masqueraded = !is_same(c->client, c->seen);
    if (way_of(v, c->called, c->udp, c->server) != WAY_NONE) return true;
    if (is_own(v, c->called.address)) return false;
    if (topology_copy_at(p, c->client.address)) return masqueraded == (topology_peer(p, c->called.address) != NULL);
    /* The program that had the port before began this flow, so the other side's packets count as replies. */
    return c->udp && !masqueraded && is_own(v, c->client.address) && way_of(v, c->client, true, c->client) != WAY_NONE;
}

bool verdicts_machine_lost(const struct topology *p, uint32_t copy) {
    const struct peer_block *peer = topology_peer(p, copy);
    return !peer || peer->unheard;
}

/* A view names only so many copies of a service. */
static bool is_gone(const struct verdicts *v, uint32_t copy, uint64_t now_ms) {
    const uint64_t *departed_ms = slab_get(&v->departures, copy);
    if (verdicts_machine_lost(v->topology, copy)) return true;
    return !v->crowded && (!departed_ms || now_ms >= *departed_ms + DEPARTURE_GRACE_MS);
}

enum verdict verdict_of(const struct verdicts *v, const struct connection *c, uint64_t now_ms) {
    bool translated = !is_same(c->called, c->server), known = slab_get(&v->copies, c->server.address) != NULL;
    if (c->phase == CONNECTION_OVER) return VERDICT_LEAVE;
    if (c->phase == CONNECTION_UNBOUND) {
        bool stale = translated ? is_ours(v, c) && way_of(v, c->called, c->udp, c->server) != WAY_SAME
                                : untranslated_is_stale(v, c);
        return stale ? VERDICT_FORGET : VERDICT_LEAVE;
    }
    if (!known && !(translated && is_ours(v, c))) return VERDICT_LEAVE;
    if (!known && is_gone(v, c->server.address, now_ms)) return VERDICT_RESET;
    return c->phase == CONNECTION_IDLE ? VERDICT_KEEP : VERDICT_LEAVE;
}

/* ---- life ---- */

void verdicts_init(struct verdicts *v, const struct topology *topology) {
    *v = (struct verdicts){.topology = topology};
    slab_init(&v->own_addresses, 1);
    slab_init(&v->departures, sizeof(uint64_t));
    slab_init(&v->copies, 1);
    slab_init(&v->port_uses, sizeof(struct port_use));
}

void verdicts_done(struct verdicts *v) {
    slab_done(&v->own_addresses);
    slab_done(&v->departures);
    slab_done(&v->copies);
    slab_done(&v->port_uses);
}
