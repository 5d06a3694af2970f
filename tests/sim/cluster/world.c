/* SPDX-License-Identifier: Apache-2.0 */
#include "world.h"

#include <stdlib.h>
#include <string.h>

#include "backups/offsite.h"
#include "base/check.h"
#include "failover.h"
#include "kept.h"
#include "operations/upkeep.h"
#include "overload.h"
#include "stock.h"
#include "undo.h"

struct host *world_host(struct cluster *c, const char *address) {
    size_t len = strcspn(address, ":");
    for (unsigned i = 0; i < MACHINES_MAX; i++) {
        struct host *h = &c->hosts[i];
        if (h->c != NULL && strncmp(h->address, address, len) == 0 && h->address[len] == ':') return h;
    }
    return NULL;
}

struct machine *world_machine(const struct host *h) {
    CHECK(h != NULL && h->runs == RUNS_AGENT);
    const unsigned place = host_place(h);
    return &h->c->world->machines[place < EXTRA_PLACE ? place - HOSTS_MAX : place - EXTRA_PLACE + AGENTS_MAX];
}

size_t world_link_bytes(const struct cluster *c, size_t max) {
    return c->world->link_bytes > 0 ? c->world->link_bytes : max;
}

size_t world_stream_bytes(const struct cluster *c, size_t max) {
    return c->world->stream_bytes > 0 ? c->world->stream_bytes : max;
}

void world_offered(struct world *w, const char *agent_id, const struct resources *offered) {
    for (unsigned i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (m->process == NULL || strcmp(m->process->store.agent_id, agent_id) != 0) continue;
        if (!resources_contains(&m->total, offered))
            cluster_red(w->c, "invented", "more of %s is offered than it has", m->h->name);
        bool whole = resources_contains(offered, &m->total);
        cluster_say(w->c, m->h, "%s of it is offered", whole ? "all" : "a part");
        if (whole) m->whole_us = w->c->now_us;
    }
}

/* ---- what happens later ---- */

struct later {
    void (*run)(void *ctx);
    void *ctx;
    struct host *h;
    unsigned life; /* of the process it is for; 0: the machine */
};

static void later(struct host *h, uint64_t us, unsigned life, void (*run)(void *ctx), void *ctx) {
    struct later *l = malloc(sizeof *l);
    CHECK(l != NULL);
    *l = (struct later){run, ctx, h, life};
    cluster_at(h->c, us, EVENT_WORLD, host_place(h), life, l);
}

void world_soon(struct host *h, uint64_t us, void (*run)(void *ctx), void *ctx) {
    later(h, us, h->life, run, ctx);
}

void world_at(struct host *h, uint64_t us, void (*run)(void *ctx), void *ctx) {
    later(h, us, 0, run, ctx);
}

void world_event(void *data) {
    struct later l = *(struct later *)data;
    free(data);
    if (l.life == 0 || (l.h->up && l.life == l.h->life)) l.run(l.ctx);
}

/* ---- who is there ---- */

static struct host *machine_new(struct cluster *c, unsigned place, enum runs runs, const char *kind, unsigned n) {
    struct host *h = &c->hosts[place];
    h->c = c;
    h->id = place + 1;
    h->runs = runs;
    snprintf(h->name, sizeof h->name, "%s%u", kind, n + 1);
    snprintf(h->address, sizeof h->address, "10.0.%u.%u:5051", (unsigned)runs, n + 1);
    h->rate_ppm = 1000000;
    h->clock_us = rng_below(&c->rng, 1000000000u) + 1000000u;
    h->clock_at_us = c->now_us;
    queue_init(&h->pipes);
    return h;
}

static void disk_add(struct resources *total) {
    struct resources disk;
    CHECK(resources_parse_text("disk:1000", &disk, NULL) == 0 && resources_add(total, &disk) == 0);
    resources_done(&disk);
}

static void operator_new(struct cluster *c, unsigned place) {
    struct host *h = machine_new(c, place, RUNS_FRAMEWORK, "op", place - OPERATOR_PLACE);
    h->up = true;
    h->life = 1;
}

/* The health checker has an operator instead of frameworks, and no faults but its own. */
static void health_world_init(struct cluster *c) {
    *c->world = (struct world){.c = c, .machine_count = (unsigned)rng_between(&c->rng, 3, AGENTS_MAX), .closing = true};
    if (c->cfg.mode == MODE_VOTERS) c->world->machine_count = 0;
    if (c->upkeep != NULL) c->world->machine_count = c->upkeep->agent_count;
    unsigned last = c->cfg.mode == MODE_OVERLOAD ? FLOODER_PLACE : OPERATOR_PLACE;
    for (unsigned place = OPERATOR_PLACE; place <= last; place++)
        operator_new(c, place);
}

void world_new(struct cluster *c) {
    static const char *const sizes[] = {"cpus:2;mem:1000;ports:[31000-31009]", "cpus:4;mem:4000;ports:[31000-31003]",
                                        "cpus:1;mem:500"};
    struct world *w = calloc(1, sizeof *w);
    struct err err;
    CHECK(w != NULL);
    c->world = w;
    w->c = c;
    bool needs_two = c->cfg.mode == MODE_VOLUMES || c->cfg.mode == MODE_LEASES || cluster_keeps_points(c);
    w->machine_count = (unsigned)rng_between(&c->rng, needs_two ? 2 : 1, 3);
    w->framework_count = (unsigned)rng_between(&c->rng, 1, FRAMEWORKS_MAX);
    if (rng_below(&c->rng, 4) == 0) w->link_bytes = 600;
    if (rng_below(&c->rng, 4) == 0) w->stream_bytes = 1500;
    if (c->cfg.mode == MODE_VOLUMES) kept_new(c);
    if (c->cfg.mode == MODE_UNDO) undo_new(c);
    if (c->cfg.mode == MODE_BACKUPS) {
        offsite_new(c);
        operator_new(c, ADMINISTRATOR_PLACE);
    }
    if (c->health != NULL) health_world_init(c);
    stock_new(c);
    for (unsigned i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        m->h = machine_new(c, i < AGENTS_MAX ? HOSTS_MAX + i : EXTRA_PLACE + i - AGENTS_MAX, RUNS_AGENT, "a", i);
        queue_init(&m->shims);
        m->work = work_new(c);
        CHECK(resources_parse_text(sizes[rng_below(&c->rng, c->cfg.mode >= MODE_SERVICES ? 2 : 3)], &m->total, &err) ==
              0);
        if (c->failover != NULL) failover_machine_size(c, &m->total);
        if (w->stock != NULL) disk_add(&m->total);
        agent_start(m);
    }
    for (unsigned i = 0; i < w->framework_count; i++) {
        machine_new(c, HOSTS_MAX + AGENTS_MAX + i, RUNS_FRAMEWORK, "f", i);
        w->frameworks[i] = client_new(c, i);
    }
}
