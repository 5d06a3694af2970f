/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/rules.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"

#define SCRIPT_BYTES_MAX (256u << 20)
#define PER_COMMAND      500 /* elements */

/* In the order in which they are added. They are deleted in the opposite one. A port is its number << 1 | udp. */
enum element_kind {
    ELEMENT_NETWORK,      /* id: its set */
    ELEMENT_CHAIN,        /* a copy, and a hash of its rules, which the next three have too */
    ELEMENT_ALLOW,        /* copy, hash, id of a network */
    ELEMENT_REST,         /* copy, hash, enum rest */
    ELEMENT_COPY,         /* copy, hash: its interface leads to its chain */
    ELEMENT_SELF,         /* copy */
    ELEMENT_HOST,         /* of a peer */
    ELEMENT_BLOCK,        /* that is in use */
    ELEMENT_COPY_PORT,    /* port, copy, port inside */
    ELEMENT_MEMBER,       /* id of a network, address */
    ELEMENT_OF_ROLE,      /* mark of a role, address */
    ELEMENT_KNOWN,        /* copy. It is not in the table, and only tells when the copy has gone */
    ELEMENT_VIRTUAL,      /* service */
    ELEMENT_BACKEND,      /* service, place, copy, whether that is only starting */
    ELEMENT_SERVICE,      /* service, number of backends */
    ELEMENT_STARTING,     /* service, number of starting backends, local copy that is sent to them */
    ELEMENT_PORT_BACKEND, /* port, place, copy, port inside */
    ELEMENT_PORT,         /* port, number of backends */
    ELEMENT_BOUND_PORT    /* port, number of backends, address of the machine */
};

enum rest { REST_OUTSIDE, REST_REFUSED, REST_ANYWHERE }; /* what a copy reaches beyond its networks */

struct element {
    uint32_t kind, a, b, c, d;
};

struct backend {
    uint32_t address, inside;
};

struct backends {
    struct backend items[NETVIEW_COPIES_MAX];
    size_t count;
    int rank; /* of all of them */
};

static void element_add(struct elements *to, struct element element) {
    to->items = array_grow(to->items, to->count, sizeof element);
    to->items[to->count++] = element;
}
#define ADD(to, name, ...) element_add((to), (struct element){.kind = ELEMENT_##name, __VA_ARGS__})

static bool is_backend(const struct element *e) {
    return e->kind == ELEMENT_BACKEND || e->kind == ELEMENT_PORT_BACKEND;
}

static int element_order(const void *a, const void *b) {
    const uint32_t *x = a, *y = b;
    for (size_t i = 0; i < sizeof(struct element) / sizeof *x; i++)
        if (x[i] != y[i]) return x[i] < y[i] ? -1 : 1;
    return 0;
}

static void elements_sort(struct elements *e) {
    size_t kept = 0;
    if (e->count) qsort(e->items, e->count, sizeof *e->items, element_order);
    for (size_t i = 0; i < e->count; i++)
        if (kept == 0 || element_order(&e->items[kept - 1], &e->items[i])) e->items[kept++] = e->items[i];
    e->count = kept;
}

/* ---- what a service needs ---- */

enum rank { RANK_NONE, RANK_SILENT, RANK_REACHED, RANK_LOCAL };

/* The agent knows sooner than the leader that one of its own copies has ended. */
static enum rank rank_of(const struct topology *p, uint32_t address, bool prefers_local) {
    const struct peer_block *peer = topology_peer(p, address);
    if (!peer) return RANK_NONE;
    if (peer->host != p->host) return peer->silent ? RANK_SILENT : RANK_REACHED;
    return !topology_copy_at(p, address) ? RANK_NONE : prefers_local ? RANK_LOCAL : RANK_REACHED;
}

/* Keeps those of the best rank, so silent ones get clients only when no other is left. */
static void backends_offer(const struct topology *p, const uint32_t *addresses, size_t count, uint32_t inside,
                           struct backends *to) {
    for (size_t i = 0; i < count; i++) {
        int rank = (int)rank_of(p, addresses[i], inside != 0);
        size_t place = 0;
        if (rank == RANK_NONE || rank < to->rank) continue;
        if (rank > to->rank) to->count = 0;
        to->rank = rank;
        while (place < to->count && to->items[place].address != addresses[i])
            place++;
        if (place == to->count && place < NETVIEW_COPIES_MAX)
            to->items[to->count++] = (struct backend){addresses[i], inside};
    }
}

/* Offers those copies of a route to which this machine sends clients. */
static void route_offer(const struct topology *p, const Conclave__Networks__Service *s, size_t place,
                        struct backends *to) {
    const Conclave__Networks__Route *route = service_route(s, place);
    for (size_t i = 0; i < route->n_serving; i++)
        if (place < s->n_routes || topology_copy_at(p, route->serving[i]))
            backends_offer(p, &route->serving[i], 1, route->inside, to);
}

/* A port has a route for each version that has it, and the first is that of the wanted one. */
static void ports_derive(const struct topology *p, const Conclave__Networks__Service *s, struct elements *ret) {
    for (size_t i = 0, first; service_route(s, i); i++) {
        uint32_t port = route_port(service_route(s, i)), address = service_route(s, i)->address;
        struct backends b = {0};
        if (!topology_opens(p, s, i) || slab_get(&p->ports_taken, port)) continue;
        for (first = 0; route_port(service_route(s, first)) != port || !topology_opens(p, s, first);)
            first++;
        if (first < i) continue;
        for (size_t k = i; service_route(s, k); k++)
            if (route_port(service_route(s, k)) == port && topology_opens(p, s, k)) route_offer(p, s, k, &b);
        for (uint32_t k = 0; k < b.count; k++)
            ADD(ret, PORT_BACKEND, .a = port, .b = k, .c = b.items[k].address, .d = b.items[k].inside);
        if (address)
            ADD(ret, BOUND_PORT, .a = port, .b = (uint32_t)b.count, .c = address);
        else
            ADD(ret, PORT, .a = port, .b = (uint32_t)b.count);
    }
}

static bool is_public(const struct held_network *network) {
    return !strcmp(network->name, NETWORK_PUBLIC);
}

static void members_derive(uint32_t id, const Conclave__Networks__Service *s, struct elements *ret) {
    ADD(ret, MEMBER, .a = id, .b = s->address);
    for (size_t i = 0; i < s->n_serving + s->n_others; i++)
        ADD(ret, MEMBER, .a = id, .b = i < s->n_serving ? s->serving[i] : s->others[i - s->n_serving]);
}

static bool is_on(const struct local_copy *copy, const struct held_network *network) {
    for (size_t i = 0; i < copy->attachment->n_networks; i++)
        if (!strcmp(copy->attachment->networks[i], network->name)) return true;
    return false;
}

/* The starting copies take the places of the backends, and only the local copies of their stack are sent there. */
static void starting_derive(const struct topology *p, uint32_t address, struct elements *ret) {
    struct backends b = {0};
    size_t first = ret->count;
    for (size_t i = 0; i < p->network_count; i++) {
        const struct netview_service *found = netview_service(&p->networks[i]->view, address);
        if (!found || !found->parsed->n_starting || found->parsed->n_serving) continue;
        backends_offer(p, found->parsed->starting, found->parsed->n_starting, 0, &b);
        for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
            const struct local_copy *copy = QUEUE_ENTRY(q, struct local_copy, in_topology);
            if (topology_copy_at(p, copy->attachment->address) == copy && is_on(copy, p->networks[i]) &&
                service_meets_starting(topology_service_of(p, copy->attachment), found->parsed))
                ADD(ret, STARTING, .a = address, .c = copy->attachment->address);
        }
    }
    if (!b.count) ret->count = first;
    if (ret->count == first) return;
    for (size_t i = first; i < ret->count; i++)
        ret->items[i].b = (uint32_t)b.count;
    for (uint32_t i = 0; i < b.count; i++)
        ADD(ret, BACKEND, .a = address, .b = i, .c = b.items[i].address, .d = true);
}

static void known_derive(const Conclave__Networks__Service *s, struct elements *ret) {
    for (size_t i = 0; i < s->n_serving + s->n_others; i++)
        ADD(ret, KNOWN, .a = i < s->n_serving ? s->serving[i] : s->others[i - s->n_serving]);
}

static void role_derive(const struct topology *p, const Conclave__Networks__Service *s, struct elements *ret) {
    uint32_t mark = p->settings.roles_apart && p->marks && s->role ? role_mark(p->marks, s->role) : MARK_OF_NO_ROLE;
    if (mark == MARK_OF_NO_ROLE) return;
    ADD(ret, OF_ROLE, .a = mark, .b = s->address);
    for (size_t i = 0; i < s->n_serving + s->n_others; i++)
        ADD(ret, OF_ROLE, .a = mark, .b = i < s->n_serving ? s->serving[i] : s->others[i - s->n_serving]);
}

static void service_derive(const struct topology *p, uint32_t address, struct elements *ret) {
    struct backends b = {0};
    bool known = false;
    for (size_t i = 0; i < p->network_count; i++) {
        const struct netview_service *found = netview_service(&p->networks[i]->view, address);
        if (!found) continue;
        known = true;
        backends_offer(p, found->parsed->serving, found->parsed->n_serving, 0, &b);
        known_derive(found->parsed, ret);
        role_derive(p, found->parsed, ret);
        if (!is_public(p->networks[i]))
            members_derive(p->networks[i]->id, found->parsed, ret);
        else
            ports_derive(p, found->parsed, ret);
    }
    for (uint32_t i = 0; i < b.count; i++)
        ADD(ret, BACKEND, .a = address, .b = i, .c = b.items[i].address);
    if (known) ADD(ret, VIRTUAL, .a = address);
    if (known) ADD(ret, SERVICE, .a = address, .b = (uint32_t)b.count);
    if (known && !b.count) starting_derive(p, address, ret);
}

size_t rules_backends(const struct topology *p, uint32_t address, uint32_t ret[NETVIEW_COPIES_MAX]) {
    const struct held_network *network = topology_network(p, NETWORK_PUBLIC);
    const struct netview_service *found = network ? netview_service(&network->view, address) : NULL;
    struct backends b = {0};
    if (found) backends_offer(p, found->parsed->serving, found->parsed->n_serving, 0, &b);
    for (size_t i = 0; i < b.count; i++)
        ret[i] = b.items[i].address;
    return b.count;
}

/* ---- what the machine needs ---- */

static void copy_derive(const struct topology *p, const struct local_copy *copy, struct elements *ret) {
    const Conclave__Networks__Attachment *a = copy->attachment;
    const enum rest rest = copy->all_networks ? REST_ANYWHERE : a->isolated ? REST_REFUSED : REST_OUTSIDE;
    uint32_t hash = rest;
    size_t first = ret->count;
    for (size_t i = 0; i < a->n_networks; i++) {
        const struct held_network *network = topology_network(p, a->networks[i]);
        if (!network || is_public(network)) continue;
        hash += (uint32_t)hash64_of(&network->id, sizeof network->id);
        ADD(ret, ALLOW, .a = a->address, .c = network->id);
    }
    for (size_t i = first; i < ret->count; i++)
        ret->items[i].b = hash;
    ADD(ret, CHAIN, .a = a->address, .b = hash);
    ADD(ret, REST, .a = a->address, .b = hash, .c = rest);
    ADD(ret, COPY, .a = a->address, .b = hash);
    ADD(ret, SELF, .a = a->address);
    for (size_t i = 0; i < copy->port_count; i++) {
        const struct container_port *port = &copy->mappings[i];
        ADD(ret, COPY_PORT, .a = (uint32_t)port->host << 1 | port->udp, .b = a->address, .c = port->inside);
    }
}

static void machine_derive(const struct topology *p, struct elements *ret) {
    for (size_t i = 0; i < p->network_count; i++)
        if (!is_public(p->networks[i])) ADD(ret, NETWORK, .a = p->networks[i]->id);
    for (const struct queue *q = p->copies.next; q != &p->copies; q = q->next) {
        const struct local_copy *copy = QUEUE_ENTRY(q, struct local_copy, in_topology);
        if (topology_copy_at(p, copy->attachment->address) == copy) copy_derive(p, copy, ret);
    }
    for (size_t i = 0; i < p->peer_count; i++) {
        ADD(ret, BLOCK, .a = p->peers[i].block);
        if (peer_is_remote(p, &p->peers[i])) ADD(ret, HOST, .a = p->peers[i].host);
    }
}

/* ---- the script ---- */

static const char *set_name(const struct element *e, char ret[SET_NAME_BYTES]) {
    static const char *const sets[] = {[ELEMENT_COPY] = "copies",       [ELEMENT_SELF] = "selves",
                                       [ELEMENT_HOST] = "hosts",        [ELEMENT_COPY_PORT] = "copy_ports",
                                       [ELEMENT_MEMBER] = "network",    [ELEMENT_BACKEND] = "backends",
                                       [ELEMENT_SERVICE] = "services",  [ELEMENT_PORT_BACKEND] = "port_backends",
                                       [ELEMENT_PORT] = "open_ports",   [ELEMENT_BOUND_PORT] = "bound_ports",
                                       [ELEMENT_STARTING] = "starting", [ELEMENT_BLOCK] = "blocks",
                                       [ELEMENT_VIRTUAL] = "virtuals",  [ELEMENT_OF_ROLE] = "of_roles"};
    if (e->kind == ELEMENT_MEMBER)
        (void)snprintf(ret, SET_NAME_BYTES, "%s%u", sets[e->kind], (unsigned)e->a);
    else
        (void)snprintf(ret, SET_NAME_BYTES, "%s", sets[e->kind]);
    return ret;
}

/* Writes the chain that chooses among the element's backends. Returns false if it is of another kind. */
static bool chooser_name(const struct element *e, char ret[CHAIN_NAME_BYTES]) {
    bool picks = e->kind == ELEMENT_SERVICE || e->kind == ELEMENT_STARTING;
    if (!picks && e->kind < ELEMENT_PORT) return false;
    if (e->b)
        (void)snprintf(ret, CHAIN_NAME_BYTES, "%s%u", picks ? "pick" : "port", (unsigned)e->b);
    else
        (void)snprintf(ret, CHAIN_NAME_BYTES, "refuse");
    return true;
}

static void address_print(const char *before, uint32_t address, struct buf *ret) {
    (void)buf_printf(ret, "%s" IPV4_FORMAT, before, IPV4_PARTS(address));
}

static uint32_t address_of(const struct element *e) {
    return e->kind == ELEMENT_MEMBER || e->kind == ELEMENT_OF_ROLE ? e->b : e->a;
}

static uint32_t place_of(const struct element *backend) {
    return backend->b + (backend->kind == ELEMENT_PORT_BACKEND && (backend->a & 1) ? RULES_UDP_PLACES : 0);
}

static void port_print(uint32_t port, struct buf *ret) {
    (void)buf_printf(ret, "%s . %u", port & 1 ? "udp" : "tcp", (unsigned)(port >> 1));
}

static void key_print(const char *tag, const struct element *e, struct buf *ret) {
    char name[INTERFACE_NAME_BYTES];
    if (e->kind == ELEMENT_COPY) {
        interface_name(tag, e->a, name);
        (void)buf_printf(ret, "\"%s\"", name);
        return;
    }
    if (e->kind == ELEMENT_BOUND_PORT) (void)buf_printf(ret, IPV4_FORMAT " . ", IPV4_PARTS(e->c));
    if (e->kind == ELEMENT_OF_ROLE) (void)buf_printf(ret, "0x%x . ", (unsigned)e->a);
    if (e->kind == ELEMENT_PORT_BACKEND)
        (void)buf_printf(ret, "%u", (unsigned)(e->a >> 1));
    else if (e->kind == ELEMENT_COPY_PORT || e->kind >= ELEMENT_PORT)
        port_print(e->a, ret);
    else
        address_print("", address_of(e), ret);
    if (e->kind == ELEMENT_SELF) address_print(" . ", e->a, ret);
    if (e->kind == ELEMENT_STARTING) address_print(" . ", e->c, ret);
    if (is_backend(e)) (void)buf_printf(ret, " . 0:%x", (unsigned)place_of(e));
}

static void value_print(const struct element *e, struct buf *ret) {
    char chain[CHAIN_NAME_BYTES];
    if (e->kind == ELEMENT_COPY) (void)buf_printf(ret, " : goto copy_%08x", (unsigned)e->a);
    if (e->kind == ELEMENT_COPY_PORT)
        (void)buf_printf(ret, " : " IPV4_FORMAT " . %u", IPV4_PARTS(e->b), (unsigned)e->c);
    if (e->kind == ELEMENT_BACKEND || e->kind == ELEMENT_PORT_BACKEND) address_print(" : ", e->c, ret);
    if (e->kind == ELEMENT_PORT_BACKEND) (void)buf_printf(ret, " . %u", (unsigned)e->d);
    if (chooser_name(e, chain)) (void)buf_printf(ret, " : goto %s", chain);
}

/* Sets and chains. The rules of a chain go with it. */
static void object_print(const char *table, bool adds, const struct element *e, struct buf *ret) {
    static const char *const rests[] = {
        [REST_OUTSIDE] = "outside", [REST_REFUSED] = "refuse", [REST_ANYWHERE] = "anywhere"};
    unsigned a = e->a;
    if (e->kind == ELEMENT_NETWORK)
        (void)buf_printf(ret, "%s set ip %s network%u%s\n", adds ? "add" : "delete", table, a,
                         adds ? " { type ipv4_addr; }" : "");
    if (e->kind == ELEMENT_CHAIN && !adds) (void)buf_printf(ret, "flush chain ip %s copy_%08x\n", table, a);
    if (e->kind == ELEMENT_CHAIN)
        (void)buf_printf(ret, "%s chain ip %s copy_%08x\n", adds ? "add" : "delete", table, a);
    if (e->kind == ELEMENT_ALLOW && adds)
        (void)buf_printf(ret, "add rule ip %s copy_%08x ct original ip daddr @network%u accept\n", table, a,
                         (unsigned)e->c);
    if (e->kind == ELEMENT_REST && adds)
        (void)buf_printf(ret, "add rule ip %s copy_%08x goto %s\n", table, a, rests[e->c]);
}

static bool same_set(const struct element *x, const struct element *y) {
    return x->kind == y->kind && (x->kind != ELEMENT_MEMBER || x->a == y->a);
}

static void elements_print(const char *tag, bool adds, const struct elements *all, struct buf *ret) {
    char table[RULES_TABLE_BYTES], set[SET_NAME_BYTES];
    rules_table_name(tag, table);
    for (size_t i = 0, run = 0; i < all->count; i++) {
        const struct element *e = &all->items[adds ? i : all->count - 1 - i];
        if (e->kind < ELEMENT_COPY) {
            object_print(table, adds, e, ret);
            continue;
        }
        if (run == 0) (void)buf_printf(ret, "%s element ip %s %s", adds ? "add" : "delete", table, set_name(e, set));
        (void)buf_append_str(ret, run++ ? ", " : " { ");
        key_print(tag, e, ret);
        if (adds) value_print(e, ret);
        if (i + 1 < all->count && run < PER_COMMAND && same_set(e, adds ? e + 1 : e - 1)) continue;
        (void)buf_append_str(ret, " }\n");
        run = 0;
    }
}

/* ---- the same for the kernel itself. A start of nft costs more than the change of a few backends. ---- */

/* Addresses, protocols and ports have their highest byte first. */
static void part_add(struct set_field *to, uint32_t number, unsigned bytes) {
    for (unsigned i = 0; i < bytes; i++)
        to->bytes[to->len + i] = (uint8_t)(number >> 8 * (bytes - 1 - i));
    to->len += sizeof number;
}

/* A mark and a priority are numbers of this processor. */
static void number_add(struct set_field *to, uint32_t number) {
    memcpy(to->bytes + to->len, &number, sizeof number);
    to->len += sizeof number;
}

/* `ret` is all zeros. */
static void change_encode(const struct element *e, bool adds, struct set_change *ret) {
    ret->adds = adds;
    (void)set_name(e, ret->set);
    (void)chooser_name(e, ret->chain);
    if (e->kind == ELEMENT_BOUND_PORT) part_add(&ret->key, e->c, 4);
    if (e->kind == ELEMENT_OF_ROLE) number_add(&ret->key, e->a);
    if (e->kind >= ELEMENT_PORT_BACKEND) {
        if (!is_backend(e)) part_add(&ret->key, e->a & 1 ? IPPROTO_UDP : IPPROTO_TCP, 1);
        part_add(&ret->key, e->a >> 1, 2);
    } else {
        part_add(&ret->key, address_of(e), 4);
    }
    if (e->kind == ELEMENT_STARTING) part_add(&ret->key, e->c, 4);
    if (!is_backend(e)) return;
    number_add(&ret->key, place_of(e));
    part_add(&ret->value, e->c, 4);
    if (e->kind == ELEMENT_PORT_BACKEND) part_add(&ret->value, e->d, 2);
}

static bool is_of_services(const struct elements *sorted) {
    return sorted->count == 0 || sorted->items[0].kind >= ELEMENT_MEMBER;
}

static void changes_encode(const struct elements *deletes, const struct elements *adds, struct rules_change *ret) {
    size_t count = deletes->count + adds->count;
    if (ret->whole || !count || count > SET_CHANGES_MAX || !is_of_services(deletes) || !is_of_services(adds)) return;
    ret->direct = calloc(count, sizeof *ret->direct);
    CHECK(ret->direct);
    for (size_t i = deletes->count; i > 0; i--)
        change_encode(&deletes->items[i - 1], false, &ret->direct[ret->direct_count++]);
    for (size_t i = 0; i < adds->count; i++)
        change_encode(&adds->items[i], true, &ret->direct[ret->direct_count++]);
}

/* ---- differences ---- */

struct difference {
    struct elements deletes, adds;
    struct rules_change *change;
};

static void left_note(const struct element *gone, const struct elements *now, struct rules_change *ret) {
    for (size_t i = 0; i < now->count; i++)
        if (is_backend(&now->items[i]) && now->items[i].c == gone->c) return;
    ret->left = array_grow(ret->left, ret->left_count, sizeof *ret->left);
    ret->left[ret->left_count++] = gone->c;
}

static void gone_note(const struct element *e, struct rules_change *ret) {
    if (e->kind != ELEMENT_KNOWN) return;
    ret->gone = array_grow(ret->gone, ret->gone_count, sizeof *ret->gone);
    ret->gone[ret->gone_count++] = e->a;
}

/* Whether flows that never end by themselves may be on a wrong way once this element has come or gone. */
static bool redirects(const struct element *e) {
    bool is_port = e->kind == ELEMENT_COPY_PORT || e->kind >= ELEMENT_PORT_BACKEND;
    return e->kind == ELEMENT_BLOCK || e->kind == ELEMENT_VIRTUAL || (is_port && (e->a & 1));
}

static void difference_add(struct difference *d, struct elements *to, const struct element *e) {
    if (e->kind != ELEMENT_KNOWN) element_add(to, *e);
    d->change->redirects |= redirects(e);
}

/* Takes `now` in the place of `installed`. */
static void elements_replace(struct elements *installed, struct elements *now, struct difference *d) {
    elements_sort(now);
    for (size_t i = 0, k = 0; i < installed->count || k < now->count;) {
        int order = i == installed->count ? 1
                    : k == now->count     ? -1
                                          : element_order(&installed->items[i], &now->items[k]);
        if (order < 0) difference_add(d, &d->deletes, &installed->items[i]);
        if (order < 0) gone_note(&installed->items[i], d->change);
        if (order < 0 && is_backend(&installed->items[i])) left_note(&installed->items[i], now, d->change);
        if (order > 0) difference_add(d, &d->adds, &now->items[k]);
        i += order <= 0;
        k += order >= 0;
    }
    free(installed->items);
    *installed = *now;
}

static void service_renew(struct rules *r, const struct topology *p, uint32_t address, struct difference *d) {
    struct elements *installed = slab_get(&r->services, address), now = {0};
    if (!installed) installed = slab_put(&r->services, address);
    service_derive(p, address, &now);
    elements_replace(installed, &now, d);
    if (installed->count) return;
    free(installed->items);
    slab_drop(&r->services, address);
}

static void all_mark(struct topology *p) {
    for (size_t i = 0; i < p->network_count; i++)
        for (size_t k = 0; k < p->networks[i]->view.service_count; k++) {
            uint32_t address = p->networks[i]->view.services[k]->address;
            if (!slab_get(&p->stale_services, address)) (void)slab_put(&p->stale_services, address);
        }
    p->stale_machine = true;
}

static uint64_t backends_count(const struct elements *e) {
    uint64_t count = 0;
    for (size_t i = 0; i < e->count; i++)
        count += e->items[i].kind == ELEMENT_BACKEND && !e->items[i].d;
    return count;
}

static void changes_print(struct rules *r, struct topology *p, struct rules_change *ret) {
    struct difference d = {.change = ret};
    struct elements machine = {0};
    if (p->stale_all || ret->whole) all_mark(p);
    if (p->stale_machine) machine_derive(p, &machine);
    if (p->stale_machine) elements_replace(&r->machine, &machine, &d);
    for (uint64_t address = 0; slab_next(&p->stale_services, address, &address); address++)
        service_renew(r, p, (uint32_t)address, &d);
    r->backends += backends_count(&d.adds) - backends_count(&d.deletes);
    elements_sort(&d.deletes);
    elements_sort(&d.adds);
    elements_print(p->tag, false, &d.deletes, &ret->script);
    elements_print(p->tag, true, &d.adds, &ret->script);
    changes_encode(&d.deletes, &d.adds, ret);
    if (ret->left_count) qsort(ret->left, ret->left_count, sizeof *ret->left, ipv4_order);
    free(d.deletes.items);
    free(d.adds.items);
}

/* All is derived anew, so any copy may be missing afterwards. */
static void all_drop(struct rules *r, struct rules_change *ret) {
    const struct elements *installed;
    for (uint64_t address = 0; (installed = slab_next(&r->services, address, &address)); address++)
        for (size_t i = 0; i < installed->count; i++)
            gone_note(&installed->items[i], ret);
    ret->redirects = true;
    rules_forget(r);
}

void rules_derive(struct rules *r, struct topology *p, struct rules_change *ret) {
    bool empty = topology_is_empty(p);
    *ret = (struct rules_change){.whole = !r->loaded || empty ||
                                          memcmp(&r->settings, &p->settings, sizeof r->settings) != 0};
    buf_init(&ret->script, SCRIPT_BYTES_MAX);
    if (ret->whole) all_drop(r, ret);
    if (ret->whole) ruleset_print_removal(p->tag, &ret->script);
    if (ret->whole && !empty) ruleset_print(p, &ret->script);
    if (!empty) changes_print(r, p, ret);
    r->loaded = !empty;
    r->settings = p->settings;
    slab_done(&p->stale_services);
    p->stale_all = p->stale_machine = false;
}

void rules_change_done(struct rules_change *change) {
    buf_done(&change->script);
    free(change->left);
    free(change->gone);
    free(change->direct);
    *change = (struct rules_change){0};
}

/* ---- the same ports for the IPv6 proxy ---- */

typedef Conclave__Networks__ProxyRoutes__Port ProxyPort;

/* The elements are sorted, so the backends of a port are adjacent, and in the same order as the ports. */
static void tcp_ports_add(const struct elements *all, struct arena *arena, struct slab_table *ports) {
    const struct element *backend = all->items;
    for (size_t i = 0; i < all->count; i++) {
        const struct element *e = &all->items[i];
        bool of_copy = e->kind == ELEMENT_COPY_PORT;
        if ((!of_copy && e->kind != ELEMENT_PORT) || (e->a & 1) || slab_get(ports, e->a)) continue;
        ProxyPort *port = arena_alloc(arena, sizeof *port);
        CHECK(port);
        conclave__networks__proxy_routes__port__init(port);
        port->port = e->a >> 1;
        port->backends = arena_alloc(arena, (of_copy ? 1 : e->b + 1) * sizeof *port->backends);
        CHECK(port->backends);
        if (of_copy) port->backends[port->n_backends++] = (uint64_t)e->b << 16 | e->c;
        for (; !of_copy && port->n_backends < e->b && backend < e; backend++)
            if (backend->kind == ELEMENT_PORT_BACKEND && backend->a == e->a)
                port->backends[port->n_backends++] = (uint64_t)backend->c << 16 | backend->d;
        *(ProxyPort **)slab_put(ports, e->a) = port;
    }
}

/* As in the chain `published`, the ports of local copies take precedence. */
void rules_tcp_ports(const struct rules *r, struct arena *arena, Conclave__Networks__ProxyRoutes *ret) {
    const struct elements *installed;
    ProxyPort **port;
    struct slab_table ports;
    slab_init(&ports, sizeof(void *));
    tcp_ports_add(&r->machine, arena, &ports);
    for (uint64_t address = 0; (installed = slab_next(&r->services, address, &address)); address++)
        tcp_ports_add(installed, arena, &ports);
    ret->port_list = arena_alloc(arena, (slab_count(&ports) + 1) * sizeof(void *));
    CHECK(ret->port_list);
    for (uint64_t key = 0; (port = slab_next(&ports, key, &key)); key++)
        ret->port_list[ret->n_port_list++] = *port;
    slab_done(&ports);
}

void rules_init(struct rules *r) {
    *r = (struct rules){0};
    slab_init(&r->services, sizeof(struct elements));
}

void rules_forget(struct rules *r) {
    struct elements *installed;
    for (uint64_t address = 0; (installed = slab_next(&r->services, address, &address)); address++)
        free(installed->items);
    slab_done(&r->services);
    free(r->machine.items);
    rules_init(r);
}
