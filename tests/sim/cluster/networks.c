/* SPDX-License-Identifier: Apache-2.0
 * In every other seed of mode e, "web" and "db" are a stack with a network, and web has a public port. This is
 * agent/network/fabric.h over the shipped topology and without a kernel, and these rules:
 *
 *   address-again  A copy gets no address that a recent one had, because a rule for that one may still stand.
 *   address-told   Its agent is told the address that the log has.
 *   view-refused   An agent can take every view that it is sent.
 *   view-stale     At rest, each agent on the network sends clients to exactly the copies in discovery. When the
 *                  services are gone, it holds no view. */
#include <stdlib.h>
#include <string.h>

#include "../../mutants/mutant.h"
#include "agent/network/topology.h"
#include "base/check.h"
#include "conclave/route_link.pb-c.h"
#include "copies.h"
#include "scheduler/networks/distributor.h"
#include "wire/protobuf.h"

#define RECENT  32 /* launches; fewer than a block has */
#define REST_MS 120000u

struct fabric {
    struct fabric_options options;
    struct machine *machine;
    struct topology topology;
};

bool networks_wanted(const struct cluster *c) {
    return c->cfg.mode == MODE_SERVICES && c->cfg.seed % 2 == 0;
}

/* ---- fabric.h ---- */

struct fabric *fabric_open(const struct fabric_options *options) {
    struct fabric *f = calloc(1, sizeof *f); /* left to the end of the run */
    CHECK(f != NULL);
    f->options = *options;
    f->machine = world_machine(shim_host);
    topology_init(&f->topology, options->host);
    const struct buf *kept = &f->machine->views;
    CHECK(kept->len == 0 || topology_load(&f->topology, kept->data, kept->len, NULL) == 0);
    return f;
}

/* It is a machine without a tunnel, which needs no key. */
static void key_report(struct fabric *f) {
    const Conclave__Networks__KeyHeld held = CONCLAVE__NETWORKS__KEY_HELD__INIT;
    (void)f->options.send(f->options.ctx, CONCLAVE__LINK__FRAME_TYPE__NETWORK_KEY_HELD, &held.base);
}

int fabric_key_order_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    (void)payload, (void)len, (void)err;
    key_report(f);
    return 0;
}

int fabric_storage_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    (void)f, (void)payload, (void)len, (void)err;
    return 0;
}

int fabric_proxy_piece_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    (void)f, (void)payload, (void)len;
    return err_set(err, ERR_INVALID, "no simulated service has the key x-proxy");
}

static void receipt_send(struct fabric *f, uint64_t mark) {
    Conclave__RouteLink__Mark receipt = CONCLAVE__ROUTE_LINK__MARK__INIT;
    receipt.mark = mark;
    (void)f->options.send(f->options.ctx, CONCLAVE__ROUTE_LINK__FRAME_TYPE__RECEIPT, &receipt.base);
}

int fabric_route_query_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    arena_init(&arena, NETVIEW_ARENA_BYTES);
    const Conclave__RouteLink__Mark *query =
        protobuf_load(&conclave__route_link__mark__descriptor, payload, len, &arena);
    if (query) receipt_send(f, query->mark);
    arena_done(&arena);
    return query ? 0 : err_set(err, ERR_PARSE, "invalid route query");
}

void fabric_welcome(struct fabric *f, uint32_t level) {
    struct arena arena;
    if (level >= ENCRYPTION_LEVEL) key_report(f);
    if (level >= NETWORKS_LEVEL) receipt_send(f, 0);
    arena_init(&arena, NETVIEW_ARENA_BYTES);
    if (level >= NETWORKS_LEVEL)
        (void)f->options.send(f->options.ctx, CONCLAVE__LINK__FRAME_TYPE__NETWORKS_HELD,
                              &topology_holdings(&f->topology, &arena)->base);
    arena_done(&arena);
}

/* The file is not synced, so a later process may find an older one. */
int fabric_update_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    struct machine *m = f->machine;
    int rc = topology_take(&f->topology, payload, len, err);
    if (rc != 0) cluster_red(m->h->c, "view-refused", "%s: %s", m->h->name, err->text);
    if (rng_below(&m->h->c->rng, 4) == 0) return rc;
    buf_done(&m->views);
    buf_init(&m->views, NETVIEW_FRAME_MAX);
    CHECK(topology_save(&f->topology, &m->views) == 0);
    return rc;
}

void fabric_task_add(struct fabric *f, struct instance *task, const struct launch_task *launched) {
    struct cluster *c = f->machine->h->c;
    const struct copy *copy = copy_find(c->world, task->key.task_id);
    if (copy != NULL && copy->address != (launched->attachment == NULL ? 0 : launched->attachment->address))
        cluster_red(c, "address-told", "%s is launched without its address", copy->id);
}

const struct fabric_alarm *fabric_alarms(const struct fabric *f, size_t *ret_count) {
    (void)f;
    *ret_count = 0;
    return NULL;
}

/* ---- the rules ---- */

void networks_see_launch(struct cluster *c, const struct state *state, struct copy *copy) {
    const struct copies *all = c->world->copies;
    copy->address = copy_address(state, copy->task);
    for (unsigned i = all->count; copy->address != 0 && i > 0 && i + RECENT > all->count; i--)
        if (all->items[i - 1].address == copy->address)
            cluster_red(c, "address-again", "%s gets the address of %s", copy->id, all->items[i - 1].id);
}

/* Sums stand for the sets. */
static bool serves_the_listed(const struct copies *all, const struct netview *view, bool only_web) {
    uint64_t sum = 0;
    for (const struct copy *copy = all->items; copy < all->items + all->count; copy++)
        if (copy->listed && !copy->over && (!only_web || copy->of == OWNED_WEB)) sum += copy->address;
    for (size_t i = 0; i < view->service_count; i++)
        for (size_t k = 0; k < view->services[i]->parsed->n_serving; k++)
            sum -= view->services[i]->parsed->serving[k];
    return sum == 0;
}

static bool is_current(const struct copies *all, const struct machine *m, bool has_services) {
    const struct topology *p = &m->process->fabric->topology;
    const struct held_network *own = topology_network(p, "n@*"), *public = topology_network(p, NETWORK_PUBLIC);
    bool joined = false;
    if (!has_services) return p->network_count == 0;
    for (const struct copy *copy = all->items; copy < all->items + all->count; copy++)
        joined |= copy->on == m && copy->address != 0 && copy->listed && !copy->over;
    return (own == NULL ? !joined : serves_the_listed(all, &own->view, false)) && public != NULL &&
           serves_the_listed(all, &public->view, true);
}

static bool all_current(struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    if (leader == NULL || leader->state == NULL) return false;
    for (const struct machine *m = c->world->machines; m < c->world->machines + c->world->machine_count; m++)
        if (m->process != NULL && master_link_is_welcome(uplink_masters(m->process->uplink)) &&
            !is_current(c->world->copies, m, state_service_count(leader->state) > 0))
            return false;
    return true;
}

void networks_settle(struct cluster *c) {
    if (networks_wanted(c) && !c->red && !cluster_until(c, all_current, REST_MS) && !c->red)
        cluster_red(c, "view-stale", "an agent's views differ from discovery, and nothing changes them");
}

/* ---- planted bugs (mutants.c) ---- */

__typeof__(copy_address_next) __real_copy_address_next, __wrap_copy_address_next;
__typeof__(distributor_follow) __real_distributor_follow, __wrap_distributor_follow;

uint32_t __wrap_copy_address_next(const struct state *state, const struct agent *agent) {
    uint32_t next = __real_copy_address_next(state, agent);
    for (uint32_t lower = block_of(next) + BLOCK_FIRST; MUTANT(ADDRESS_LOWEST) && lower < next; lower++)
        if (state_lease_at(state, lower) == NULL) return lower;
    return next;
}

void __wrap_distributor_follow(struct distributor *distributor, const struct effects *effects) {
    size_t count = 0;
    const struct touched_record *touched = MUTANT(REPORT_UNSEEN) ? state_changed(shim_host->state, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        if (touched[i].kind == RECORD_TASK) return;
    __real_distributor_follow(distributor, effects);
}
