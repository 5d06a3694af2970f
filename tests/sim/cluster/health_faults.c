/* SPDX-License-Identifier: Apache-2.0
 * The lasting faults of the health checker. No network fault affects the operator, so a faulty master still answers. */
#include "../../lib/sim_disk.h"
#include "base/array.h"
#include "health.h"

#define PACKET_BYTES     1400u
#define DRAWN_FAULTS_MAX 2u

static bool fault_drops(const struct partial_fault *f, const struct host *from, const struct host *to, bool dialled,
                        size_t len) {
    bool outbound = from == f->host && (f->peer == NULL || to == f->peer);
    bool inbound = to == f->host && (f->peer == NULL || from == f->peer);
    if (!outbound && !inbound) return false;
    switch (f->kind) {
    case STRIKE_LARGE_PACKETS:
        return len > PACKET_BYTES && (outbound ? f->outbound : f->inbound);
    case STRIKE_LASTING_CUT:
        return outbound ? f->outbound : f->inbound;
    case STRIKE_FIREWALL: /* A stateful firewall goes by who opened the connection. */
        return outbound == dialled ? f->outbound : f->inbound;
    case STRIKE_PERIODIC:
        return (cluster_ms(from->c) - f->start_ms) % (f->down_ms + f->up_ms) < f->down_ms;
    default:
        return false;
    }
}

bool health_drops(const struct host *from, const struct host *to, bool dialled, size_t len) {
    struct health_run *run = from->c->health;
    if (run == NULL || from == to || host_place(from) == OPERATOR_PLACE || host_place(to) == OPERATOR_PLACE)
        return false;
    for (struct partial_fault *f = run->faults; f < run->faults + run->fault_count; f++) {
        if (!fault_drops(f, from, to, dialled, len)) continue;
        if (f->first_drop_ms == 0) f->first_drop_ms = cluster_ms(from->c);
        return true;
    }
    return false;
}

bool health_connects(const struct host *a, const struct host *b) {
    const struct health_run *run = a->c->health;
    for (const struct partial_fault *f = run->faults; a != b && f < run->faults + run->fault_count; f++)
        if (fault_drops(f, a, b, true, SIZE_MAX) || fault_drops(f, b, a, true, SIZE_MAX)) return false;
    return true;
}

unsigned health_faults_on(const struct cluster *c, enum runs runs) {
    unsigned count = 0;
    for (unsigned i = 0; i < c->health->fault_count; i++)
        count += c->health->faults[i].host->runs == runs;
    return count;
}

void health_power_off(struct host *h) {
    h->dark = true;
    if (h->runs == RUNS_MASTER) {
        host_crash(h);
        h->retired = true; /* cancels a restart that its supervisor has planned */
        return;
    }
    struct machine *m = world_machine(h);
    agent_crash(m);
    tasks_power_lost(m);
    work_power_lost(m->work, h->c);
    m->boot++;
}

void health_power_on(struct host *h) {
    h->dark = h->retired = false;
    if (h->runs == RUNS_MASTER)
        host_start(h);
    else
        agent_start(world_machine(h));
}

static void directory_empty(struct partial_fault *f) {
    struct host *h = f->host;
    health_power_off(h);
    if (h->runs == RUNS_MASTER) {
        medium_wipe(h);
        h->harm = HARM_WIPED;
    } else {
        f->lost_agent_id = work_agent_id(world_machine(h)->work);
        world_machine(h)->work = work_new(h->c);
    }
    health_power_on(h);
}

static void fault_start(struct partial_fault *f) {
    struct host *h = f->host;
    h->c->struck[f->kind] = true;
    switch (f->kind) {
    case STRIKE_DISK_HUNG:
        h->disk_hung = true;
        break;
    case STRIKE_DISK_FULL:
        h->disk_full = h->sick = true;
        if (h->runs == RUNS_MASTER) sim_disk_set_capacity(h->disk, sim_disk_used(h->disk));
        break;
    case STRIKE_FROZEN:
        h->paused_until_us = PARKED_US;
        break;
    case STRIKE_EMPTIED:
        directory_empty(f);
        break;
    case STRIKE_POWER_OFF:
        health_power_off(h);
        break;
    default: /* health_drops applies the network faults. */
        break;
    }
}

bool health_is_network_fault(enum strike kind) {
    return kind == STRIKE_LARGE_PACKETS || kind == STRIKE_LASTING_CUT || kind == STRIKE_FIREWALL ||
           kind == STRIKE_PERIODIC;
}

/* The pauses between periodic outages are shorter than the 10 s after which a machine counts as stable again. */
static struct partial_fault fault_draw(struct cluster *c) {
    static const enum strike kinds[] = {
        STRIKE_LARGE_PACKETS, STRIKE_LARGE_PACKETS, STRIKE_LARGE_PACKETS, STRIKE_LASTING_CUT, STRIKE_FIREWALL,
        STRIKE_PERIODIC,      STRIKE_PERIODIC,      STRIKE_DISK_HUNG,     STRIKE_DISK_HUNG,   STRIKE_DISK_FULL,
        STRIKE_FROZEN,        STRIKE_EMPTIED,       STRIKE_POWER_OFF};
    struct partial_fault f = {.kind = kinds[nemesis_pick(c, 0, ARRAY_SIZE(kinds) - 1)], .start_ms = cluster_ms(c)};
    uint64_t master = nemesis_pick(c, 0, c->host_count - 1);
    uint64_t peer = (master + nemesis_pick(c, 1, c->host_count - 1)) % c->host_count;
    uint64_t agent = nemesis_pick(c, 0, c->world->machine_count - 1);
    uint64_t directions = nemesis_pick(c, 1, 3);
    f.host = &c->hosts[nemesis_pick(c, 0, 4) < 2 ? HOSTS_MAX + agent : master];
    f.peer = nemesis_one_in(c, 2) ? &c->hosts[peer] : NULL;
    f.inbound = (directions & 1) != 0;
    f.outbound = (directions & 2) != 0;
    f.down_ms = nemesis_pick(c, 2000, 20000);
    f.up_ms = nemesis_pick(c, 1000, 8000);
    return f;
}

static bool fault_announce(struct cluster *c, const struct partial_fault *f) {
    const char *kind = strike_names[f->kind], *peer = f->peer != NULL ? f->peer->name : "all";
    if (!health_is_network_fault(f->kind)) return nemesis_may(c, "%s: %s", kind, f->host->name);
    if (f->kind == STRIKE_PERIODIC)
        return nemesis_may(c, "%s: %s <-> %s, down for %u ms, up for %u ms", kind, f->host->name, peer,
                           (unsigned)f->down_ms, (unsigned)f->up_ms);
    return nemesis_may(c, "%s: %s %s-%s %s", kind, f->host->name, f->inbound ? "<" : "", f->outbound ? ">" : "", peer);
}

/* A machine has one fault of its own at a time, and only one master loses its data (see harm.c). */
static bool faults_conflict(const struct partial_fault *a, const struct partial_fault *b) {
    if (health_is_network_fault(a->kind) || health_is_network_fault(b->kind)) return false;
    bool masters = a->host->runs == RUNS_MASTER && b->host->runs == RUNS_MASTER;
    return a->host == b->host || (masters && a->kind == STRIKE_EMPTIED && b->kind == STRIKE_EMPTIED);
}

void health_fault_add(struct cluster *c, struct partial_fault f) {
    if (!fault_announce(c, &f)) return;
    fault_start(&f);
    c->health->faults[c->health->fault_count++] = f;
}

void health_faults_inject(struct cluster *c) {
    struct health_run *run = c->health;
    for (uint64_t left = nemesis_pick(c, 1, DRAWN_FAULTS_MAX); left > 0; left--) {
        struct partial_fault f = fault_draw(c);
        if (run->fault_count == 0 || !faults_conflict(&run->faults[0], &f)) health_fault_add(c, f);
    }
}

static void host_heal(struct host *h) {
    if (h->disk_full && h->runs == RUNS_MASTER) sim_disk_set_capacity(h->disk, 0);
    h->disk_hung = h->disk_full = false;
    h->paused_until_us = h->blocked_until_us = 0;
    if (h->harm == HARM_WIPED) {
        health_power_off(h);
        medium_put_back(h);
        h->harm = HARM_NONE;
        h->refused = false;
    }
    if (h->dark) health_power_on(h);
}

void health_faults_heal(struct cluster *c) {
    cluster_say(c, NULL, "HEALED");
    for (unsigned i = 0; i < c->health->fault_count; i++)
        host_heal(c->health->faults[i].host);
    c->health->fault_count = 0;
    cluster_unpark(c);
}
