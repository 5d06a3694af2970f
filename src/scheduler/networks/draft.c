/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/networks/draft.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/slab.h"
#include "scheduler/networks/copy_entry.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/authority.h"
#include "services/spec/proxy_labels.h"

#define SERVICE_COST 8 /* units of work, beside its slots */
#define ENTRY_COST   2 /* for the names of a copy */
#define VERSIONS_MAX 4 /* that serve public ports at a time */

#define ENTRIES_BYTES_MAX (512u << 10) /* of one view. Further copies have no names, so that it still fits a frame. */

/* ---- sets of numbers ---- */

static uint64_t hash_of(uint64_t number) {
    return hash64_of(&number, sizeof number);
}

static bool is_number(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return value == *(const uint64_t *)key;
}

bool number_set_has(const struct number_set *set, uint64_t number) {
    return map_get(&set->index, hash_of(number), is_number, NULL, &number) != 0;
}

void number_set_add(struct number_set *set, uint64_t number) {
    if (number_set_has(set, number)) return;
    map_put(&set->index, hash_of(number), number);
    set->items = array_grow(set->items, set->count, sizeof number);
    set->items[set->count++] = number;
}

void number_set_done(struct number_set *set) {
    free(set->items);
    map_done(&set->index);
    *set = (struct number_set){0};
}

/* ---- the draft ---- */

enum draft_phase { DRAFT_OWNERS, DRAFT_SERVICES, DRAFT_PUBLISHERS, DRAFT_PEERS, DRAFT_COMPLETE };

struct copies {
    uint32_t addresses[NETVIEW_COPIES_MAX];
    size_t count;
};

struct found {       /* of one service so far */
    uint64_t slot;   /* the last one that was looked at; 0: none */
    uint64_t newest; /* of the versions that have a copy on the network; 0: none has */
    struct copies serving, others, starting;
    Conclave__Networks__Copy *entries[2 * NETVIEW_COPIES_MAX];
    size_t entry_count;
    size_t version_count;
    struct version_copies {
        uint64_t number;
        struct copies serving, draining; /* Only the cluster's proxy lists its draining copies. */
    } versions[VERSIONS_MAX];
};

struct port_owner {
    uint64_t rank, service;
    bool local;
    uint64_t local_user; /* the last service that has it as a local port */
    bool shared;         /* Several have. */
};

struct draft {
    const struct state *state;
    char name[NETWORK_NAME_MAX + 1]; /* without the role; "": it is the public view */
    bool of_replicas;
    const struct number_set *candidates;
    enum draft_phase phase;
    uint64_t at; /* in the list or table of that phase */
    struct found found;
    struct arena entries; /* has those of `found` */
    size_t entries_bytes;
    struct slab_table owners;       /* struct port_owner by public_port_key */
    struct slab_table local_owners; /* the number of a service, by agent and then public_port_key */
    struct netview view;
    struct number_set agents, services;
};

void network_key(const struct state *state, const struct service *service, const char *name,
                 char ret[NETWORK_KEY_BYTES]) {
    const char *role = service_role(state, service); /* printf is too slow for each network of a large command */
    size_t len = strnlen(name, NETWORK_NAME_MAX), role_len = strnlen(role, NETWORK_KEY_BYTES - len - 2);
    memcpy(ret, name, len);
    ret[len] = '@';
    memcpy(ret + len + 1, role, role_len);
    ret[len + 1 + role_len] = '\0';
}

bool version_is_public(const struct version *version) {
    return spec_public_port_count(version->parsed) > 0 || spec_is_proxied(version->parsed);
}

static bool is_on(const struct draft *d, const struct version *version) {
    return *d->name ? spec_on_network(version->parsed, d->name) : version_is_public(version);
}

/* Returns the wanted version if it is on the network, or else the one that an update may return to, if that is. */
static const struct version *wanted_on(const struct draft *d, const struct service *service) {
    const uint64_t numbers[] = {service->version, service->previous};
    for (size_t i = 0; i < 2 && numbers[i] && !service->removed; i++)
        if (is_on(d, state_version(d->state, numbers[i]))) return state_version(d->state, numbers[i]);
    return NULL;
}

/* ---- public ports ---- */

/* Apply has checked that rivals belong to one stack. A version with a healthy copy takes precedence, so a renamed
 * service gets the port only when it can serve. Next comes a wanted version, and then the newest one. */
static void ports_claim(struct draft *d, const struct service *service, uint64_t number, int64_t *budget) {
    const Conclave__Services__Spec *spec = state_version(d->state, number)->parsed;
    uint64_t rank = number | (uint64_t)(number == service->version) << 61;
    if (spec_public_port_count(spec)) rank |= (uint64_t)service_fitness(d->state, service, number, budget) << 62;
    for (size_t i = 0; i < spec_public_port_count(spec); i++, --*budget) {
        const struct public_port port = spec_public_port(spec, i);
        if (public_port_judge(state_config(d->state), port) != PORT_ALLOWED) continue;
        struct port_owner *owner = slab_get(&d->owners, public_port_key(port));
        if (!owner) owner = slab_put(&d->owners, public_port_key(port));
        owner->shared |= port.local && owner->local_user && owner->local_user != service->number;
        if (port.local) owner->local_user = service->number;
        if (rank <= owner->rank) continue;
        owner->rank = rank;
        owner->service = service->number;
        owner->local = port.local;
    }
}

static void owners_find(struct draft *d, const struct service *service, int64_t *budget) {
    if (!service || service->removed) return;
    ports_claim(d, service, service->version, budget);
    if (service->previous) ports_claim(d, service, service->previous, budget);
}

/* Returns NULL if too many versions have copies. */
static struct version_copies *copies_of(struct found *f, uint64_t version) {
    size_t i = 0;
    while (i < f->version_count && f->versions[i].number != version)
        i++;
    if (i == VERSIONS_MAX) return NULL;
    if (i == f->version_count) f->versions[f->version_count++].number = version;
    return &f->versions[i];
}

static bool has_route(const struct draft *d, const struct service *service, uint64_t version, struct public_port port) {
    const struct port_owner *owner = slab_get(&d->owners, public_port_key(port));
    if (!owner || !owner->local || !owner->shared) return owner && owner->service == service->number;
    return port.local &&
           (owner->service == service->number || version == service->version || version == service->previous);
}

/* While a port passes from one service to another, a machine may have copies of both. Its rules can name only one. */
static void local_route_narrow(struct draft *d, const struct service *service, struct arena *arena,
                               Conclave__Networks__Route *route) {
    uint32_t *kept = arena_alloc(arena, (route->n_serving + 1) * sizeof *kept);
    size_t count = 0;
    CHECK(kept);
    for (size_t i = 0; i < route->n_serving; i++) {
        const struct address_block *block = state_block_at(d->state, route->serving[i]);
        if (!block) continue;
        uint64_t key = (uint64_t)block->agent * PUBLIC_PORT_KEYS + route_port(route),
                 *owner = slab_get(&d->local_owners, key);
        if (!owner) *(owner = slab_put(&d->local_owners, key)) = service->number;
        if (*owner == service->number) kept[count++] = route->serving[i];
    }
    route->serving = kept;
    route->n_serving = count;
}

static bool machine_serves(const struct draft *d, uint32_t address) {
    const struct address_block *own = state_block_at(d->state, address);
    for (size_t i = 0; own && i < d->found.serving.count; i++) {
        const struct address_block *block = state_block_at(d->state, d->found.serving.addresses[i]);
        if (block && block->agent == own->agent) return true;
    }
    return false;
}

/* A floating address needs seconds to leave a machine. A local port of the cluster's proxy therefore keeps leading to
 * a draining copy, unless the machine has a serving one. */
static void local_route_extend(const struct draft *d, const struct copies *draining, struct arena *arena,
                               Conclave__Networks__Route *route) {
    if (!draining->count) return;
    uint32_t *all = arena_alloc(arena, (route->n_serving + draining->count) * sizeof *all);
    CHECK(all);
    route->serving = memcpy(all, route->serving, route->n_serving * sizeof *all);
    for (size_t i = 0; i < draining->count && route->n_serving < NETVIEW_COPIES_MAX; i++)
        if (!machine_serves(d, draining->addresses[i])) all[route->n_serving++] = draining->addresses[i];
}

static void routes_add(struct draft *d, const struct service *service, struct arena *arena,
                       Conclave__Networks__Service *to) {
    to->routes = arena_alloc(arena, (size_t)VERSIONS_MAX * SPEC_PUBLIC_PORTS_MAX * sizeof(void *));
    to->local_routes = arena_alloc(arena, (size_t)VERSIONS_MAX * SPEC_PORTS_MAX * sizeof(void *));
    CHECK(to->routes && to->local_routes);
    for (size_t i = 0; i < d->found.version_count; i++) {
        const struct version *version = state_version(d->state, d->found.versions[i].number);
        for (size_t k = 0; version && k < spec_public_port_count(version->parsed); k++) {
            const struct public_port port = spec_public_port(version->parsed, k);
            if (!has_route(d, service, version->number, port)) continue;
            Conclave__Networks__Route *route = arena_alloc(arena, sizeof *route);
            CHECK(route);
            *(port.local ? &to->local_routes[to->n_local_routes++] : &to->routes[to->n_routes++]) = route;
            conclave__networks__route__init(route);
            route->port = port.port;
            route->udp = port.udp;
            route->address = port.address;
            route->inside = port.inside;
            route->serving = d->found.versions[i].serving.addresses;
            route->n_serving = d->found.versions[i].serving.count;
            if (port.local) local_route_extend(d, &d->found.versions[i].draining, arena, route);
            if (port.local && ((struct port_owner *)slab_get(&d->owners, public_port_key(port)))->shared)
                local_route_narrow(d, service, arena, route);
        }
    }
}

/* ---- services ---- */

static void copies_add(struct copies *copies, uint32_t address) {
    if (copies->count < NETVIEW_COPIES_MAX) copies->addresses[copies->count++] = address;
}

/* A copy that has become unhealthy counts too, because its successor may need it to become healthy. */
static bool is_starting(const struct slot *slot, const struct task *copy) {
    return copy->number == slot->task && slot_copy_phase(slot) == SLOT_STARTING && copy->state == TASK_RUNNING &&
           !copy->kill_wanted;
}

/* Whether this is a working copy of the cluster's proxy that the masters, or the shutdown of its host, will stop. */
static bool is_draining_proxy(const struct slot *slot, const struct task *copy, const Conclave__Services__Spec *spec) {
    /* An agent's report of a shutdown has no result of the health check, but the slot keeps the last one. */
    const bool halts_healthy = copy->state == TASK_KILLING && !copy->has_healthy && !slot->unhealthy;
    if (spec_proxy_delivery(spec) == PROXY_POLLS || (spec->health && !copy->healthy && !halts_healthy)) return false;
    bool leaves = copy->number == slot->task ? slot->stop_ms : copy->number == slot->old_task && slot->old_stop_ms;
    return copy->state == TASK_KILLING || (copy->state == TASK_RUNNING && leaves);
}

/* The names of a slot stay with the copy that gets its clients, and otherwise go to its newest one. */
static void entry_add(struct draft *d, const struct slot *slot, const struct task *copy, uint64_t version,
                      const struct task *endpoint) {
    uint64_t holder = endpoint ? endpoint->number : slot->task ? slot->task : slot->old_task;
    if (d->entries_bytes >= ENTRIES_BYTES_MAX) return;
    Conclave__Networks__Copy *entry = d->found.entries[d->found.entry_count++] =
        copy_entry_of(d->state, slot, state_version(d->state, version), copy, &d->entries);
    entry->address = copy_address(d->state, copy->number);
    entry->has_yields = entry->yields = copy->number != holder;
    d->entries_bytes += conclave__networks__copy__get_packed_size(entry);
}

static void copy_note(struct draft *d, const struct slot *slot, uint64_t task, uint64_t version,
                      const struct task *endpoint) {
    uint32_t address = task && is_on(d, state_version(d->state, version)) ? copy_address(d->state, task) : 0;
    if (!address) return;
    if (version > d->found.newest) d->found.newest = version;
    number_set_add(&d->agents, state_task(d->state, task)->agent);
    bool serves = endpoint && endpoint->number == task;
    bool drains =
        !serves && is_draining_proxy(slot, state_task(d->state, task), state_version(d->state, version)->parsed);
    struct version_copies *routed = (serves || drains) && !*d->name ? copies_of(&d->found, version) : NULL;
    if (routed) copies_add(serves ? &routed->serving : &routed->draining, address);
    struct copies *list = serves ? &d->found.serving : &d->found.others;
    if (*d->name && list->count < NETVIEW_COPIES_MAX) {
        entry_add(d, slot, state_task(d->state, task), version, endpoint);
        if (!serves && is_starting(slot, state_task(d->state, task))) copies_add(&d->found.starting, address);
    }
    copies_add(list, address);
}

/* Returns false if the budget has run out. A service drops its last slots, so one that has gone was at the end. A job
 * drops its first ones, and has few. */
static bool slots_walk(struct draft *d, const struct service *service, int64_t *budget) {
    const struct slot *slot = state_slot(d->state, d->found.slot);
    if (d->found.slot && !slot) return true;
    while ((slot = service_slot_after(service, slot))) {
        const struct task *endpoint = slot_listed(d->state, slot);
        copy_note(d, slot, slot->task, slot->version, endpoint);
        copy_note(d, slot, slot->old_task, slot->old_version, endpoint);
        copy_note(d, slot, slot->lost_task, slot->lost_version, endpoint);
        d->found.slot = slot->number;
        if (--*budget <= 0 && !service->job) return false;
    }
    return true;
}

static void names_add(const struct draft *d, const struct service *service, const Conclave__Services__Spec *spec,
                      Conclave__Networks__Service *to) {
    size_t len = strlen(d->name);
    to->stack = spec->stack;
    to->has_direct = to->direct = spec->direct;
    to->has_proxy = to->proxy = spec_runs_proxy(spec);
    if (spec->stack_service && host_name_valid(spec->stack_service)) to->names[to->n_names++] = spec->stack_service;
    to->names[to->n_names++] = service->name;
    for (size_t i = 0; i < spec->n_aliases; i++)
        if (!strncmp(spec->aliases[i], d->name, len) && spec->aliases[i][len] == ':')
            to->names[to->n_names++] = spec->aliases[i] + len + 1;
}

static void service_finish(struct draft *d, const struct service *service, const struct version *version) {
    Conclave__Networks__Service entry = CONCLAVE__NETWORKS__SERVICE__INIT;
    char *names[SPEC_ALIASES_MAX + 2];
    struct arena arena;
    arena_init(&arena, NETVIEW_ARENA_BYTES);
    entry.address = service_address(d->state, version->parsed->stack, service->name);
    entry.role = (char *)service_role(d->state, service);
    if (!*d->name && spec_is_proxied(version->parsed)) entry.site_name = service->name;
    entry.names = names;
    entry.serving = d->found.serving.addresses;
    entry.n_serving = d->found.serving.count;
    entry.others = d->found.others.addresses;
    entry.n_others = d->found.others.count;
    entry.starting = d->found.starting.addresses;
    entry.n_starting = d->found.starting.count;
    entry.copies = d->found.entries;
    entry.n_copies = d->found.entry_count;
    if (*d->name)
        names_add(d, service, version->parsed, &entry);
    else
        routes_add(d, service, &arena, &entry);
    netview_service_add(&d->view, &entry);
    number_set_add(&d->services, service->number);
    arena_done(&arena);
}

/* Returns false if the budget has run out. A slot without a copy must not count, because nothing tells of its end. */
static bool service_walk(struct draft *d, const struct service *service, int64_t *budget) {
    const struct version *version = service ? wanted_on(d, service) : NULL;
    if (version && !*d->name) (void)copies_of(&d->found, version->number); /* Its ports count before it has copies. */
    if (service && !slots_walk(d, service, budget)) return false;
    if (service && !version) version = state_version(d->state, d->found.newest);
    if (version) service_finish(d, service, version);
    *budget -= SERVICE_COST + ENTRY_COST * (int64_t)d->found.entry_count;
    memset(&d->found, 0, sizeof d->found);
    arena_done(&d->entries);
    arena_init(&d->entries, NETVIEW_ARENA_BYTES);
    return true;
}

/* ---- machines ---- */

/* Without its key in the views, a machine that was given up is shut out, whatever is still recorded of it. */
static void peers_add(struct draft *d, const struct agent *agent) {
    for (const struct address_block *b = NULL; agent && (b = agent_block_after(d->state, agent, b));) {
        struct netview_peer peer = {.block = b->base, .host = b->host, .publishes = b->publishes && !*d->name};
        if (d->view.settings.encrypted && !agent_given_up(agent)) memcpy(peer.key, b->key, sizeof peer.key);
        if (b->host) netview_peer_add(&d->view, peer);
    }
}

/* Each takes one step, and returns false at the end of its phase. */
static bool candidate_step(struct draft *d, int64_t *budget) {
    if (d->at == d->candidates->count) return false;
    const struct service *service = state_service(d->state, d->candidates->items[d->at]);
    if (d->phase == DRAFT_OWNERS) owners_find(d, service, budget);
    d->at += d->phase == DRAFT_OWNERS || service_walk(d, service, budget);
    return true;
}

static bool side_step(struct draft *d) {
    const struct volume *v = state_tunnels_replicas(d->state) ? state_replicated_next(d->state, d->at) : NULL;
    if (!v) return false;
    const struct agent *const sides[] = {volume_agent(d->state, v), volume_secondary(d->state, v)};
    for (size_t i = 0; i < 2 && v->phase != VOLUME_REMOVING; i++)
        if (sides[i] && !agent_given_up(sides[i])) number_set_add(&d->agents, sides[i]->number);
    d->at = v->number;
    return true;
}

static bool publisher_step(struct draft *d) {
    if (d->of_replicas) return side_step(d);
    const struct address_block *block = *d->name || !d->services.count ? NULL : state_block_next(d->state, d->at);
    if (!block) return false;
    if (block->publishes && !agent_given_up(state_agent(d->state, block->agent)))
        number_set_add(&d->agents, block->agent);
    d->at = block->number;
    return true;
}

static bool peer_step(struct draft *d) {
    if (d->at == d->agents.count) return false;
    peers_add(d, state_agent(d->state, (uint32_t)d->agents.items[d->at++]));
    return true;
}

bool draft_work(struct draft *d, int64_t *budget) {
    for (; d->phase != DRAFT_COMPLETE && *budget > 0; --*budget) {
        bool goes_on = d->phase == DRAFT_PEERS        ? peer_step(d)
                       : d->phase == DRAFT_PUBLISHERS ? publisher_step(d)
                                                      : candidate_step(d, budget);
        if (goes_on) continue;
        d->phase = (enum draft_phase)(d->phase + 1);
        d->at = 0;
    }
    return d->phase == DRAFT_COMPLETE;
}

struct draft *draft_new(const struct state *state, const char *key, const struct number_set *candidates) {
    struct draft *d = calloc(1, sizeof *d);
    const char *at = strchr(key, '@');
    CHECK(d);
    d->state = state;
    d->candidates = candidates;
    d->of_replicas = !strcmp(key, NETWORK_REPLICAS);
    d->phase = at ? DRAFT_SERVICES : DRAFT_OWNERS;
    if (at) (void)snprintf(d->name, sizeof d->name, "%.*s", (int)(at - key), key);
    d->view.settings = network_settings_of(state_config(state));
    slab_init(&d->local_owners, sizeof(uint64_t));
    slab_init(&d->owners, sizeof(struct port_owner));
    arena_init(&d->entries, NETVIEW_ARENA_BYTES);
    return d;
}

void draft_take(struct draft *d, struct netview *ret_view, struct number_set *ret_agents,
                struct number_set *ret_services) {
    CHECK(d->phase == DRAFT_COMPLETE);
    netview_sort(&d->view);
    *ret_view = d->view;
    *ret_agents = d->agents;
    *ret_services = d->services;
    d->view = (struct netview){0};
    d->agents = d->services = (struct number_set){0};
}

void draft_free(struct draft *d) {
    if (!d) return;
    netview_done(&d->view);
    number_set_done(&d->agents);
    number_set_done(&d->services);
    slab_done(&d->local_owners);
    slab_done(&d->owners);
    arena_done(&d->entries);
    free(d);
}
