/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/topology.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/protobuf.h"

#define KEPT_ARENA_BYTES (256u << 20)

void topology_init(struct topology *p, uint32_t host) {
    *p = (struct topology){.host = host};
    (void)snprintf(p->tag, sizeof p->tag, "%04x", ipv4_is_loopback(host) ? (unsigned)(host & 0x7fff) | 0x8000u : 0u);
    queue_init(&p->copies);
    slab_init(&p->ports_taken, sizeof(uint64_t));
    slab_init(&p->stale_services, 1);
    slab_init(&p->copy_addresses, sizeof(void *));
}

void topology_done(struct topology *p) {
    CHECK(queue_empty(&p->copies));
    for (size_t i = 0; i < p->network_count; i++) {
        netview_done(&p->networks[i]->view);
        free(p->networks[i]);
    }
    free(p->networks);
    free(p->peers);
    slab_done(&p->ports_taken);
    slab_done(&p->stale_services);
    slab_done(&p->copy_addresses);
}

/* ---- views ---- */

static void service_mark(void *ctx, uint32_t address) {
    struct topology *p = ctx;
    if (!slab_get(&p->stale_services, address)) (void)slab_put(&p->stale_services, address);
    p->needs_stale = true;
}

static size_t network_place(const struct topology *p, const char *name) {
    size_t i = 0;
    while (i < p->network_count && strcmp(p->networks[i]->name, name) != 0)
        i++;
    return i;
}

const struct held_network *topology_network(const struct topology *p, const char *name) {
    size_t i = network_place(p, name);
    return i < p->network_count ? p->networks[i] : NULL;
}

/* A view that was drafted before encryption was turned on may come after one that has it. */
static void encryption_derive(struct topology *p) {
    if (p->network_count) p->settings.encrypted = false;
    for (size_t i = 0; i < p->network_count && !p->settings.encrypted; i++)
        p->settings.encrypted = p->networks[i]->view.settings.encrypted;
}

static void network_leave(struct topology *p, size_t place) {
    struct held_network *network = p->networks[place];
    for (size_t i = 0; i < network->view.service_count; i++)
        service_mark(p, network->view.services[i]->address);
    netview_done(&network->view);
    free(network);
    p->networks[place] = p->networks[--p->network_count];
    if (p->settings.encrypted) encryption_derive(p);
    p->peers_stale = true;
    p->names_version++;
}

static int network_change(struct topology *p, size_t place, const Conclave__Networks__Update *update, struct err *err) {
    struct netview_changes changes = {.on_service = service_mark, .ctx = p};
    bool known = place < p->network_count;
    if (!known && place == TOPOLOGY_NETWORKS_MAX) return err_set(err, ERR_LIMIT, "too many networks");
    size_t len = strlen(update->network);
    struct held_network *network = known ? p->networks[place] : calloc(1, sizeof *network + len + 1);
    CHECK(network);
    int rc = netview_take(&network->view, update, &changes, err);
    if (rc && !known) free(network);
    if (rc) return rc;
    if (!known) {
        memcpy(network->name, update->network, len + 1);
        network->id = ++p->id_last;
        p->networks = array_grow(p->networks, p->network_count, sizeof(void *));
        p->networks[p->network_count++] = network;
    }
    p->settings = network->view.settings;
    encryption_derive(p);
    p->peers_stale |= changes.peers;
    if (changes.names) network->names_version = ++p->names_version;
    return 0;
}

int topology_take(struct topology *p, const uint8_t *data, size_t len, struct err *err) {
    const Conclave__Networks__Update *update = NULL;
    struct arena arena;
    arena_init(&arena, NETVIEW_ARENA_BYTES);
    int rc = netview_update_parse(data, len, &arena, &update, err);
    size_t place = rc ? 0 : network_place(p, update->network);
    if (rc == 0 && update->settings)
        rc = network_change(p, place, update, err);
    else if (rc == 0 && place < p->network_count)
        network_leave(p, place);
    arena_done(&arena);
    return rc;
}

Conclave__Networks__Holdings *topology_holdings(const struct topology *p, struct arena *arena) {
    Conclave__Networks__Holdings *ret = arena_alloc(arena, sizeof *ret);
    Conclave__Networks__Holdings__Held *items = arena_alloc(arena, p->network_count * sizeof *items);
    Conclave__Networks__Holdings__Held **list = arena_alloc(arena, p->network_count * sizeof(void *));
    CHECK(ret && items && list);
    conclave__networks__holdings__init(ret);
    for (size_t i = 0; i < p->network_count; i++) {
        conclave__networks__holdings__held__init(list[i] = &items[i]);
        items[i].network = p->networks[i]->name;
        items[i].digest = netview_digest(&p->networks[i]->view);
    }
    ret->host = p->host;
    ret->held = list;
    ret->n_held = p->network_count;
    return ret;
}

int topology_save(const struct topology *p, struct buf *ret) {
    Conclave__Networks__Kept kept = CONCLAVE__NETWORKS__KEPT__INIT;
    int rc = 0;
    kept.tag = (char *)p->tag;
    kept.views = calloc(p->network_count + 1, sizeof *kept.views);
    CHECK(kept.views);
    for (; rc == 0 && kept.n_views < p->network_count; kept.n_views++) {
        struct buf one;
        buf_init(&one, ret->max);
        rc = netview_print(p->networks[kept.n_views]->name, NULL, &p->networks[kept.n_views]->view, &one);
        kept.views[kept.n_views].data = buf_take(&one, &kept.views[kept.n_views].len);
    }
    if (rc == 0) rc = protobuf_print(&kept.base, ret);
    for (size_t i = 0; i < kept.n_views; i++)
        free(kept.views[i].data);
    free(kept.views);
    return rc;
}

int topology_load(struct topology *p, const uint8_t *data, size_t len, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, KEPT_ARENA_BYTES);
    int rc = protobuf_parse(&conclave__networks__kept__descriptor, data, len, 0, &arena, &message, err);
    const Conclave__Networks__Kept *kept = (Conclave__Networks__Kept *)message;
    for (size_t i = 0; rc == 0 && i < kept->n_views; i++)
        rc = topology_take(p, kept->views[i].data, kept->views[i].len, err);
    arena_done(&arena);
    return rc;
}

/* ---- copies ---- */

const Conclave__Networks__Service *topology_service_of(const struct topology *p,
                                                       const Conclave__Networks__Attachment *copy) {
    const struct held_network *network = copy->n_networks ? topology_network(p, copy->networks[0]) : NULL;
    const struct netview_service *own = network ? netview_service(&network->view, copy->service) : NULL;
    return own ? own->parsed : NULL;
}

bool service_meets_starting(const Conclave__Networks__Service *own, const Conclave__Networks__Service *other) {
    if (!own || !own->stack || !other->stack || strcmp(own->stack, other->stack) != 0) return false;
    return !own->proxy || own->address == other->address;
}

/* Marks the services whose rules name a local copy: its own, and those that have only starting copies. */
static void copy_mark(struct topology *p, const Conclave__Networks__Attachment *copy) {
    p->stale_machine = true;
    service_mark(p, copy->service);
    for (size_t i = 0; i < copy->n_networks; i++) {
        const struct held_network *network = topology_network(p, copy->networks[i]);
        for (size_t k = 0; network && k < network->view.service_count; k++) {
            const Conclave__Networks__Service *s = network->view.services[k]->parsed;
            if (s->n_starting && !s->n_serving) service_mark(p, s->address);
        }
    }
}

/* Only a restore of older masters gives an address twice. The newer copy then has it, and the other is killed. */
static void copy_admit(struct topology *p, struct local_copy *copy) {
    copy->admitted = true;
    if (copy->attachment->guest) return;
    struct local_copy **place = slab_get(&p->copy_addresses, copy->attachment->address);
    if (!place) place = slab_put(&p->copy_addresses, copy->attachment->address);
    *place = copy;
    copy_mark(p, copy->attachment);
}

void topology_copy_add(struct topology *p, struct local_copy *copy, bool has_run) {
    queue_push(&p->copies, &copy->in_topology);
    if (has_run) copy_admit(p, copy);
}

void topology_copy_remove(struct topology *p, struct local_copy *copy) {
    queue_remove(&copy->in_topology);
    if (topology_copy_at(p, copy->attachment->address) != copy) return;
    slab_drop(&p->copy_addresses, copy->attachment->address);
    copy_mark(p, copy->attachment);
}

const struct local_copy *topology_copy_at(const struct topology *p, uint32_t address) {
    struct local_copy *const *place = slab_get(&p->copy_addresses, address);
    return place ? *place : NULL;
}

bool addresses_have(const uint32_t *list, size_t count, uint32_t address) {
    for (size_t i = 0; i < count; i++)
        if (list[i] == address) return true;
    return false;
}

bool topology_opens(const struct topology *p, const Conclave__Networks__Service *s, size_t route) {
    const Conclave__Networks__Route *r = service_route(s, route);
    if (route < s->n_routes) return p->publishes;
    for (size_t i = 0; i < r->n_serving; i++)
        if (topology_copy_at(p, r->serving[i])) return true;
    return false;
}

/* A view that has the copy is at least as new as its launch, so it also has the services that came with it. */
static bool is_known(const struct topology *p, const Conclave__Networks__Attachment *a) {
    for (size_t i = 0; i < a->n_networks; i++) {
        const struct held_network *network = topology_network(p, a->networks[i]);
        const struct netview_service *own = network ? netview_service(&network->view, a->service) : NULL;
        const struct netview_peer *block = own ? netview_peer(&network->view, block_of(a->address)) : NULL;
        if (!block || block->host != p->host) return false;
        const Conclave__Networks__Service *s = own->parsed;
        if (s->n_others < NETVIEW_COPIES_MAX && !addresses_have(s->others, s->n_others, a->address) &&
            s->n_serving < NETVIEW_COPIES_MAX && !addresses_have(s->serving, s->n_serving, a->address))
            return false;
    }
    return true;
}

/* ---- peers ---- */

struct peer_block *topology_peer(const struct topology *p, uint32_t address) {
    uint32_t block = block_of(address);
    return p->peer_count ? bsearch(&block, p->peers, p->peer_count, sizeof *p->peers, ipv4_order) : NULL;
}

/* Views differ on a block only for a moment. Sorting by all makes the choice the same each time, and one with a
 * key comes first. */
static int peer_order(const void *a, const void *b) {
    const struct peer_block *x = a, *y = b;
    if (x->block != y->block) return ipv4_order(&x->block, &y->block);
    return x->host != y->host ? ipv4_order(&x->host, &y->host) : memcmp(y->key, x->key, sizeof x->key);
}

static struct peer_block *peers_gather(const struct topology *p, size_t *ret_count, bool *ret_publishes) {
    struct peer_block *all = NULL;
    size_t count = 0, kept = 0;
    for (size_t i = 0; i < p->network_count; i++) {
        const struct netview *view = &p->networks[i]->view;
        for (size_t n = 0; n < view->peer_count; n++) {
            const struct netview_peer *peer = &view->peers[n];
            all = array_grow(all, count, sizeof *all);
            all[count] = (struct peer_block){.block = peer->block, .host = peer->host};
            memcpy(all[count++].key, peer->key, sizeof peer->key);
            *ret_publishes |= peer->publishes && peer->host == p->host;
        }
    }
    if (p->network_count > 1 && count) qsort(all, count, sizeof *all, peer_order);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || all[kept - 1].block != all[i].block) all[kept++] = all[i];
    *ret_count = kept;
    return all;
}

static void peers_derive(struct topology *p) {
    size_t count = 0, stayed = 0;
    bool publishes = false, rekeyed = false;
    struct peer_block *peers = peers_gather(p, &count, &publishes);
    for (size_t i = 0; i < count; i++) {
        const struct peer_block *known = topology_peer(p, peers[i].block);
        if (!known || known->host != peers[i].host) continue;
        struct peer_block kept = *known;
        rekeyed |= memcmp(kept.key, peers[i].key, sizeof kept.key) != 0;
        memcpy(kept.key, peers[i].key, sizeof kept.key);
        peers[i] = kept;
        stayed++;
    }
    bool same = stayed == count && stayed == p->peer_count;
    p->stale_all |= !same || publishes != p->publishes;
    p->peers_version += !same || rekeyed;
    free(p->peers);
    p->peers = peers;
    p->peer_count = count;
    p->publishes = publishes;
    p->stale_machine = p->needs_stale = true;
    p->peers_stale = false;
}

void topology_settle(struct topology *p) {
    if (p->peers_stale) peers_derive(p);
    for (struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
        struct local_copy *copy = QUEUE_ENTRY(q, struct local_copy, in_topology);
        if (!copy->admitted && is_known(p, copy->attachment)) copy_admit(p, copy);
    }
}

static void needs_add(struct topology *p, const uint32_t *addresses, size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct peer_block *peer = topology_peer(p, addresses[i]);
        if (peer) peer->needed = true;
    }
}

void topology_needs(struct topology *p) {
    if (!p->needs_stale) return;
    p->needs_stale = false;
    for (size_t i = 0; i < p->peer_count; i++)
        p->peers[i].needed = false;
    for (size_t i = 0; i < p->network_count; i++) {
        const struct netview *view = &p->networks[i]->view;
        for (size_t k = 0; k < view->service_count; k++) {
            const Conclave__Networks__Service *s = view->services[k]->parsed;
            needs_add(p, s->serving, s->n_serving);
            for (size_t r = 0; r < s->n_routes; r++)
                needs_add(p, s->routes[r]->serving, s->routes[r]->n_serving);
        }
    }
}
