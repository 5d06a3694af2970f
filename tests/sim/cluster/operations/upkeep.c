/* SPDX-License-Identifier: Apache-2.0
 * One seed of mode q. The operator starts an operation through the API and keeps no connection, like a killed client.
 * It pauses, resumes and cancels the operation at random. */
#include "upkeep.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/volumes/replicas.h"

#define SETUP_MS   120000
#define FAULTS_MS  240000
#define CALM_MS    900000 /* for the operation to end without faults */
#define HEALTHY_MS 15000  /* for which all hosts must have worked before the operator confirms a removal */

const char *const upkeep_service_names[SERVICE_COUNT] = {"web", "shards", "local", "db", "queue"};

/* ---- the hosts ---- */

struct server *server_of(const struct host *h) {
    struct upkeep *u = h->c->upkeep;
    if (h->runs == RUNS_AGENT) return &u->servers[world_machine(h) - h->c->world->machines];
    return &u->servers[host_place(h) + (h->c->failover->colocated ? 0 : u->agent_count)];
}

const struct agent *server_agent(const struct state *state, const struct server *s) {
    for (const struct agent *a = NULL; s->machine != NULL && (a = state_agent_next(state, a ? a->number : 0));)
        if (strcmp(a->id, work_agent_id(s->machine->work)) == 0) return a;
    return NULL;
}

void upkeep_agent_configure(const struct machine *m, struct agent_profile *profile) {
    struct agent_config *config = &m->process->config;
    if (failover_master_beside(m) != NULL) /* It has the address of its master. */
        snprintf(config->endpoint, sizeof config->endpoint, "%.16s:5051", config->hostname);
    profile->runs_host_steps = true;
    snprintf(profile->domain.region, sizeof profile->domain.region, "%s", DOMAIN_UNNAMED);
    snprintf(profile->domain.zone, sizeof profile->domain.zone, "z%u", server_of(m->h)->zone);
}

static void agent_end(void *machine) {
    agent_crash(machine);
    tasks_power_lost(machine);
}

bool upkeep_agent_retire(struct machine *m) {
    if (server_of(m->h) != m->h->c->upkeep->leaving) return false;
    world_at(m->h, 1, agent_end, m);
    return true;
}

static void servers_draw(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    const unsigned voters = c->cfg.voters, zones = (unsigned)nemesis_pick(c, 1, 2);
    const bool colocated = c->failover->colocated = !nemesis_one_in(c, 4);
    u->agent_count = (unsigned)(colocated ? nemesis_pick(c, voters, voters + 3) : nemesis_pick(c, 3, 5));
    if (u->kind == OP_HOST_REMOVE && u->agent_count < 4) u->agent_count = 4;
    u->names_workers = u->agent_count >= (colocated ? voters : 0) + 3 && nemesis_one_in(c, 2);
    u->server_count = u->agent_count + (colocated ? 0 : voters);
    SERVERS_EACH(s, c) s->zone = (unsigned)nemesis_pick(c, 1, zones);
}

static void servers_link(struct cluster *c) {
    for (struct machine *m = c->world->machines; m < c->world->machines + c->world->machine_count; m++) {
        server_of(m->h)->machine = m;
        snprintf(server_of(m->h)->name, sizeof server_of(m->h)->name, "%s", m->h->name);
    }
    for (struct host *h = c->hosts; h < c->hosts + c->cfg.voters; h++) {
        server_of(h)->master = h;
        snprintf(server_of(h)->name, sizeof server_of(h)->name, "%.*s", (int)strcspn(h->address, ":"), h->address);
    }
}

static void tick(void *cluster) {
    struct cluster *c = cluster;
    SERVERS_EACH(s, c) server_tick(c, s);
    upkeep_observe(c);
    world_at(&c->hosts[OPERATOR_PLACE], POLL_MS * MS, tick, c);
}

/* ---- the services ---- */

/* The simulated agents cannot copy a local volume to another machine, so a removal has none. */
static void services_deploy(struct cluster *c) {
    static const char *const keys[SERVICE_COUNT] = {
        "", ",'volumes':['part:/data'],'per_copy':['part'],'max_per_machine':1", ",'volumes':['files:/data']",
        ",'volumes':['rows:/data'],'replicated':['rows:1G']", ",'volumes':['jobs:/data'],'replicated':['jobs:1G']"};
    struct upkeep *u = c->upkeep;
    for (unsigned i = 0; i < SERVICE_COUNT; i++) {
        struct promised_service s = {.copies = i == SERVICE_WEB ? (unsigned)nemesis_pick(c, 1, 2) : 1};
        const bool is_local = i == SERVICE_SHARDS || i == SERVICE_LOCAL;
        if (nemesis_one_in(c, 4) || (is_local && u->kind == OP_HOST_REMOVE)) continue;
        if (i == SERVICE_SHARDS) s.copies = (unsigned)nemesis_pick(c, 2, 3);
        snprintf(s.name, sizeof s.name, "%s", upkeep_service_names[i]);
        snprintf(s.keys, sizeof s.keys, ",'stack':'shop','stack_service':'%s','resources':'cpus:1;mem:64'%s",
                 upkeep_service_names[i], keys[i]);
        u->copies[i] = s.copies;
        failover_service_put(c, "shop", &s);
    }
}

static bool services_are_ready(struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    for (unsigned i = 0; i < SERVICE_COUNT; i++)
        if (health_copies(c, upkeep_service_names[i]) < c->upkeep->copies[i]) return false;
    for (const struct volume *v = NULL; leader != NULL && (v = state_replicated_after(leader->state, v));)
        if (!volume_secondary_is_current(v)) return false;
    return leader != NULL;
}

/* ---- the operator ---- */

static bool request_succeeds(struct cluster *c, const char *path, const char *body) {
    struct host *leader = nemesis_leader(c);
    const int status = leader != NULL ? operator_send(leader, "POST", path, body) : 0;
    return status >= 200 && status < 300;
}

static bool control(struct cluster *c, const char *verb) {
    char path[48];
    snprintf(path, sizeof path, "operations/%u/%s", (unsigned)c->upkeep->number, verb);
    return request_succeeds(c, path, "");
}

/* Appends the hosts without a master to the request, and ends it. */
static void hosts_append(const struct cluster *c, char *text, size_t size) {
    const char *separator = "";
    size_t len = strlen(text);
    len += (size_t)snprintf(text + len, size - len, ",\"hosts\":[");
    SERVERS_EACH(s, c) {
        if (!c->upkeep->names_workers || s->master != NULL) continue;
        len += (size_t)snprintf(text + len, size - len, "%s\"%s\"", separator, s->name);
        separator = ",";
    }
    snprintf(text + len, size - len, "]}");
}

static void operation_start(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    char text[256];
    if (u->kind == OP_HOST_REMOVE) {
        snprintf(text, sizeof text, "hosts/%s/remove?confirm=1", u->leaving->name);
        (void)request_succeeds(c, text, "");
    } else if (u->kind == OP_UPGRADE) {
        if (nemesis_leader(c) != NULL) server_of(nemesis_leader(c))->runner.package_bytes = PACKAGE_BYTES;
        snprintf(text, sizeof text, "{\"sha256\":\"%064d\",\"size\":%d,\"parallel\":%u,\"timeout_ms\":40000", 0,
                 PACKAGE_BYTES, u->parallel);
        hosts_append(c, text, sizeof text);
        (void)request_succeeds(c, "upgrades", text);
    } else {
        snprintf(text, sizeof text, "{%s\"reboot\":%s,\"parallel\":%u,\"timeout_ms\":40000,\"within_ms\":30000",
                 u->runs_command ? "\"command\":\"patch\"," : "", u->reboots ? "true" : "false", u->parallel);
        hosts_append(c, text, sizeof text);
        (void)request_succeeds(c, "rolls", text);
    }
}

static bool hosts_work(const struct cluster *c) {
    SERVERS_EACH(s, c)
    if (!s->is_removed && s->up_ms + 2 * POLL_MS < cluster_ms(c)) return false;
    return true;
}

/* The operator confirms no loss that a fault has caused. It cancels the removal, and starts it again later. */
static void removal_attend(struct cluster *c, uint64_t *faulty_ms) {
    const struct upkeep *u = c->upkeep;
    if (!hosts_work(c) || !services_are_ready(c)) *faulty_ms = cluster_ms(c);
    if (u->status == OP_NEEDS_CONFIRMATION) (void)control(c, "cancel");
    if (u->status == OP_CANCELED && cluster_ms(c) > *faulty_ms + HEALTHY_MS) operation_start(c);
}

/* A second voter must not lose its vote while the roll counts on it. */
static void demotion_try(struct cluster *c) {
    const struct upkeep *u = c->upkeep;
    const struct server *held = NULL, *other = NULL;
    const uint64_t step = u->step;
    char body[64];
    SERVERS_EACH(s, c) {
        if (s->master != NULL && s->is_held) held = s;
        if (s->master != NULL && !s->is_held && s->master != nemesis_leader(c)) other = s;
    }
    if (held == NULL || other == NULL || u->phase != PHASE(RUN) || held->runner.stage != RUNNER_WORKS) return;
    snprintf(body, sizeof body, "{\"verb\":\"demote\",\"id\":%u}", (unsigned)other->master->id);
    if (request_succeeds(c, "members", body) && u->step == step)
        cluster_red(c, "voters-changed", "%s was demoted while %s was held", other->name, held->name);
}

static void interfere(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    const uint64_t choice = nemesis_pick(c, 0, 999);
    if (choice < 6 && control(c, "pause")) {
        c->struck[STRIKE_PAUSED] = true;
        u->may_take_hosts = false;
        upkeep_forge(c);
        cluster_run(c, nemesis_pick(c, 1000, 40000));
    } else if (choice == 6 && control(c, "cancel")) {
        c->struck[STRIKE_CANCELED] = true;
        u->may_take_hosts = false;
        u->canceled_ms = cluster_ms(c);
    } else if (choice > 950 && u->kind != OP_HOST_REMOVE) {
        upkeep_forge(c);
    } else if (choice > 900 && u->kind != OP_HOST_REMOVE) {
        demotion_try(c);
    }
}

static void operation_resume(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    if (u->status == OP_HALTED) {
        if (u->has_broken_package && c->struck[STRIKE_ROLLED_BACK]) {
            (void)control(c, "cancel");
            return;
        }
        if (!u->is_calm && nemesis_one_in(c, 2)) upkeep_outage_await(c);
        SERVERS_EACH(s, c) memset(s->starts, 0, sizeof s->starts);
    }
    u->may_take_hosts = true;
    (void)control(c, "resume");
}

static bool is_over(const struct upkeep *u) {
    return u->kind == OP_HOST_REMOVE ? u->status == OP_SUCCEEDED : u->status >= OP_SUCCEEDED;
}

static void operation_attend(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    uint64_t faulty_ms = c->healed_ms = cluster_ms(c);
    const uint64_t calm_ms = cluster_ms(c) + FAULTS_MS;
    while (!c->red && !is_over(u)) {
        cluster_run(c, nemesis_pick(c, 200, 1800));
        u->is_calm = cluster_ms(c) >= calm_ms;
        if (cluster_ms(c) > calm_ms + CALM_MS)
            cluster_red(c, "op-stuck", "the operation is %s in phase %u", op_status_name(u->status), u->phase);
        if (u->kind == OP_HOST_REMOVE) removal_attend(c, &faulty_ms);
        if (u->number == 0)
            operation_start(c);
        else if (u->status == OP_RUNNING && !u->is_calm)
            interfere(c);
        else if ((u->status == OP_HALTED || u->status == OP_PAUSED) && nemesis_one_in(c, 5))
            operation_resume(c);
    }
    u->is_calm = true;
}

static void operation_draw(struct cluster *c) {
    struct upkeep *u = c->upkeep;
    const uint64_t kind = nemesis_pick(c, 0, 9), work = nemesis_pick(c, 1, 4);
    u->kind = kind < 6 ? OP_ROLL : kind < 8 ? OP_UPGRADE : OP_HOST_REMOVE;
    u->runs_command = u->kind == OP_ROLL && work != 1;
    u->reboots = u->kind == OP_ROLL && work != 2;
    u->has_broken_package = u->kind == OP_UPGRADE && nemesis_one_in(c, 5);
    u->parallel = (unsigned)nemesis_pick(c, 1, 4);
    u->faults_left = (unsigned)nemesis_pick(c, 0, 8);
    u->fault_one_in = (unsigned)nemesis_pick(c, 2, 6);
    u->may_take_hosts = true;
}

/* Prefers a host with a replica. */
static struct server *leaving_pick(struct cluster *c) {
    struct server *s = NULL;
    for (unsigned tries = 0; tries < 2 && (s == NULL || !has_complete_replica(s, "rows")); tries++)
        s = &c->upkeep->servers[nemesis_pick(c, 0, c->upkeep->server_count - 1)];
    return s;
}

void upkeep_seed(struct cluster *c) {
    static struct health_run health; /* each seed has its own process */
    static struct failover_run machines = {.sound = true};
    static struct upkeep upkeep;
    c->health = &health;
    c->failover = &machines;
    c->upkeep = &upkeep;
    c->snapshot_bytes = nemesis_one_in(c, 3) ? 60u << 10 : 1u << 30;
    arena_init(&health.answers, 256u << 20);
    health.agent_timeout_ms = nemesis_one_in(c, 2) ? 0 : 15000;
    operation_draw(c);
    servers_draw(c);
    if (!health_machines_start(c)) return;
    servers_link(c);
    tick(c);
    cluster_run(c, 1000);
    services_deploy(c);
    while (!c->red && !services_are_ready(c)) {
        cluster_run(c, 1000);
        if (cluster_ms(c) > SETUP_MS) cluster_red(c, "health-setup", "the services do not become ready");
    }
    cluster_run(c, 2000);
    if (upkeep.kind == OP_HOST_REMOVE) upkeep.leaving = leaving_pick(c);
    operation_attend(c);
    upkeep_end_judge(c);
}
