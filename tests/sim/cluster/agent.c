/* SPDX-License-Identifier: Apache-2.0
 * An agent's process: the shipped engine and uplink, wired as src/agent/agent.c does it. */
#include <stdlib.h>
#include <string.h>

#include "agent/lifecycle/disk_limits.h"
#include "agent/lifecycle/host_watch.h"
#include "backups/agent_jobs.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/ipv4.h"
#include "base/rng.h"
#include "copies.h"
#include "operations/upkeep.h"

#define TASKS_MAX 24
#define KEPT_MAX  4

/* ---- host_watch.h: a host that lacks nothing but places for tasks ---- */

struct host_watch {
    struct host_watch_options options;
    struct room room;
};

struct host_watch *host_watch_new(const struct host_watch_options *options) {
    struct host_watch *h = calloc(1, sizeof *h);
    CHECK(h != NULL);
    h->options = *options;
    return h;
}

void host_watch_free(struct host_watch *h) {
    free(h);
}

void host_watch_judge(struct host_watch *h) {
    const struct room_facts facts = {.now_ms = clock_mono_ms(),
                                     .halt = *h->options.halt,
                                     .disk_total = 1ull << 40,
                                     .disk_free = shim_host->disk_full ? 0 : 1ull << 39,
                                     .tasks = task_table_count(h->options.tasks),
                                     .tasks_max = h->options.tasks_max};
    if (room_judge(&h->room, &facts)) h->options.on_changed(h->options.ctx);
}

bool host_watch_tick(struct host_watch *h) {
    host_watch_judge(h);
    return false;
}

void host_watch_removed(struct host_watch *h, const char *stays) {
    (void)stays;
    host_watch_judge(h);
}

void host_watch_work_lacks(struct host_watch *h, const char *text) {
    (void)h, (void)text;
}

void host_watch_start_failed(struct host_watch *h, const char *why) {
    room_start_failed(&h->room, why, clock_mono_ms());
    host_watch_judge(h);
}

void host_watch_start_done(struct host_watch *h) {
    room_start_done(&h->room);
}

const struct room *host_watch_room(const struct host_watch *h) {
    return &h->room;
}

/* ---- disk_limits.h: no sandbox is measured ---- */

struct disk_limits {
    char nothing;
};

struct disk_limits *disk_limits_new(const struct disk_limits_options *options) {
    static struct disk_limits limits;
    (void)options;
    return &limits;
}

void disk_limits_close(struct disk_limits *d) {
    (void)d;
}

void disk_limits_free(struct disk_limits *d) {
    (void)d;
}

void disk_limits_add(struct disk_limits *d, struct instance *task) {
    (void)d, (void)task;
}

void disk_limits_remove(struct disk_limits *d, struct instance *task) {
    (void)d, (void)task;
}

bool disk_limits_grow(struct instance *executor, uint64_t bytes) {
    (void)executor, (void)bytes;
    return false;
}

void disk_limits_tick(struct disk_limits *d, bool hurry) {
    (void)d, (void)hurry;
}

const char *containment_name(const struct containment *c) {
    (void)c;
    return "full";
}

/* ---- the process ends ---- */

static void start_later(void *ctx) {
    struct machine *m = ctx;
    if (!m->h->up && !m->h->dark) agent_start(m);
}

void agent_crash(struct machine *m) {
    struct host *h = m->h;
    if (!h->up) return;
    cluster_say(h->c, h, "crashes");
    cluster_note(h->c, h->id << 8 | 'X', 0, 0, 0);
    h->up = false;
    h->paused_until_us = 0;
    m->process = NULL; /* its memory is left to the end of the run */
    tasks_unwatch(m);
    pipe_forget(h);
    shim_forget(h);
}

void agent_restart(struct machine *m, uint64_t us) {
    world_at(m->h, us, start_later, m);
}

bool agent_idle(const struct machine *m) {
    return m->process != NULL && master_link_is_welcome(uplink_masters(m->process->uplink)) &&
           task_table_count(engine_tasks(m->process->engine)) == 0 && tasks_running(m) == 0;
}

static void end_now(void *ctx) {
    struct machine *m = ctx;
    agent_crash(m);
    agent_restart(m, rng_between(&m->h->c->rng, 20, 1200) * MS);
}

static void ends(struct sim_agent *a, const char *why) {
    struct machine *m = world_machine(shim_host);
    if (a->stopping) return;
    a->stopping = true;
    if (m->h->c->upkeep != NULL && upkeep_agent_retire(m)) return;
    cluster_red(m->h->c, "agent-ends", "agent %s ends by itself: %s", m->h->name, why);
    world_soon(m->h, 1, end_now, m);
}

/* ---- a hung disk: the link goes on, and the work waits, as with agent/stall/link_loop.h ---- */

static bool work_is_suspended(void) {
    return shim_host->disk_hung;
}

void agent_turn(struct machine *m) {
    while (!work_is_suspended() && master_link_deliver(uplink_masters(m->process->uplink))) {
    }
}

static void on_stall_timer(uv_timer_t *timer) {
    struct sim_agent *a = timer->data;
    if (a->disk.probes_begun == a->disk.probes_ended) a->disk.probes_begun++;
    if (!work_is_suspended()) a->disk.probes_ended++;
    a->disk.call = work_is_suspended();
    bool changed = stall_verdict_tick(&a->stall, &a->disk);
    master_link_set_blocked(uplink_masters(a->uplink), a->stall.blocked_ms);
    if (changed) uplink_condition(a->uplink);
}

static void stall_timer_start(struct sim_agent *a, uv_loop_t *loop) {
    a->stall = (struct stall_verdict){.text = "its disk hangs"};
    a->stall_timer.data = a;
    CHECK(uv_timer_init(loop, &a->stall_timer) == 0);
    CHECK(uv_timer_start(&a->stall_timer, on_stall_timer, STALL_TICK_MS, STALL_TICK_MS) == 0);
}

/* ---- the wiring ---- */

static int send_update(void *ctx, const struct instance *task, const struct update *update) {
    world_step(shim_host->c, STEP_REPORT, shim_host);
    return uplink_report(((struct sim_agent *)ctx)->uplink, task, update);
}

static void on_room_changed(void *ctx) {
    struct sim_agent *a = ctx;
    if (!a->stopping) uplink_condition(a->uplink);
}

static void on_engine_fatal(void *ctx, const struct err *err) {
    ends(ctx, err->text);
}

static int volumes_send(void *ctx, const Conclave__Link__Volumes *list) {
    const struct sim_agent *a = ctx;
    return master_link_send(uplink_masters(a->uplink), LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__VOLUMES, &list->base);
}

static int points_send(void *ctx, const Conclave__PointLink__Report *report) {
    const struct sim_agent *a = ctx;
    return master_link_send(uplink_masters(a->uplink), LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__POINTS, &report->base);
}

/* An agent's capabilities reach the log with its list of volumes, which is empty if it has none. */
static int fabric_send(void *ctx, uint16_t type, const ProtobufCMessage *message) {
    const struct sim_agent *a = ctx;
    if (type == CONCLAVE__LINK__FRAME_TYPE__NETWORKS_HELD && a->volumes == NULL)
        (void)volumes_send(ctx, &(Conclave__Link__Volumes)CONCLAVE__LINK__VOLUMES__INIT);
    return master_link_send(uplink_masters(a->uplink), LINK_BULK, type, message);
}

static bool volumes_obey(void *ctx, const Conclave__Link__Fence *fence) {
    return master_link_obeys(uplink_masters(((struct sim_agent *)ctx)->uplink), fence);
}

static void on_gone(void *ctx, const char *why) {
    ends(ctx, why);
}

static void on_masters_fatal(void *ctx, int code, const char *why) {
    (void)code;
    ends(ctx, why);
}

/* --masters, as whoever starts it knows them: the members, or who shall be. */
static void masters_name(const struct cluster *c, struct agent_config *config) {
    for (unsigned i = 0; i < MASTERS_MAX && i < c->host_count; i++) {
        if (c->members.n > 0 ? !members_has(c, c->hosts[i].id) : i >= c->cfg.voters) continue;
        struct address *master = &config->masters[config->master_n++];
        CHECK(address_parse(c->hosts[i].address, 0, 0, master, NULL) == 0);
        master->port = 5061;
    }
}

/* All masters that it was ever told of have been removed meanwhile: somebody must name others. */
bool agent_stranded(const struct machine *m) {
    const struct cluster *c = m->h->c;
    const struct sim_agent *a = m->process;
    if (a == NULL) return false;
    for (unsigned i = 0; i < c->host_count; i++) {
        const struct host *h = &c->hosts[i];
        char text[32];
        if (!members_has(c, h->id)) continue;
        snprintf(text, sizeof text, "%.*s:5061", (int)strcspn(h->address, ":"), h->address);
        if (strstr(a->store.masters, text) != NULL) return false;
        for (size_t k = 0; k < a->config.master_n; k++)
            if (world_host(m->h->c, a->config.masters[k].host) == h) return false;
    }
    return true;
}

static void configure(struct sim_agent *a, const struct machine *m) {
    struct cluster *c = m->h->c;
    struct agent_config *config = &a->config;
    snprintf(config->hostname, sizeof config->hostname, "%s", m->h->name);
    const struct host *master = failover_master_beside(m); /* The masters tell that from the host name. */
    if (master != NULL)
        snprintf(config->hostname, sizeof config->hostname, "%.*s", (int)strcspn(master->address, ":"),
                 master->address);
    snprintf(config->endpoint, sizeof config->endpoint, "%s", m->h->address);
    CHECK(address_parse(m->h->address, 0, 0, &config->listen, NULL) == 0);
    masters_name(c, config);
    a->containment.namespaces = c->cfg.mode == MODE_LEASES;
    config->tasks_max = c->failover != NULL ? 10 * TASKS_MAX : TASKS_MAX;
    config->kept_max = KEPT_MAX;
    config->kept_age_s = 3600;
    a->profile = (struct agent_profile){.hostname = config->hostname,
                                        .endpoint = config->endpoint,
                                        .port = config->listen.port,
                                        .offered = &a->offered,
                                        .containment = &a->containment,
                                        .tasks_max = (uint32_t)config->tasks_max};
    if (c->upkeep != NULL) upkeep_agent_configure(m, &a->profile);
    random_bytes(&a->profile.process, sizeof a->profile.process);
}

/* What tasks of an earlier work directory take is not offered. */
static void strays_look(struct sim_agent *a, const struct machine *m) {
    struct err err;
    CHECK(strays_find(&a->store, a->config.endpoint, &a->strays, &err) == 0);
    resources_copy(&a->offered, &m->total);
    resources_remain(&a->offered, &a->strays.used);
}

static void on_strays_timer(uv_timer_t *timer) {
    struct sim_agent *a = timer->data;
    struct resources before = a->strays.used;
    strays_look(a, world_machine(shim_host));
    if (!resources_equal(&before, &a->strays.used))
        master_link_drop(uplink_masters(a->uplink), "what this agent offers has changed");
    if (a->strays.n == 0) (void)uv_timer_stop(timer);
}

static int parts_open(struct sim_agent *a, struct machine *m, struct err *err) {
    uv_loop_t *loop = &m->h->loop;
    int rc = agent_store_open("/work", &a->store, err);
    if (rc != 0) return rc;
    struct net *net = net_open(loop);
    strays_look(a, m);
    struct fabric_options fabric = {.send = fabric_send, .ctx = a};
    CHECK(ipv4_parse(m->h->address, strcspn(m->h->address, ":"), &fabric.host));
    if (networks_wanted(m->h->c) || m->h->c->failover != NULL) a->fabric = fabric_open(&fabric);
    if (m->h->c->health != NULL) stall_timer_start(a, loop);
    const struct uplink_options uplink = {.net = net,
                                          .containers = m->h->c->failover != NULL ? &a->config.containers : NULL,
                                          .work_loop = m->h->c->health != NULL ? loop : NULL,
                                          .work_is_suspended = work_is_suspended,
                                          .stall = &a->stall,
                                          .fabric = a->fabric,
                                          .store = &a->store,
                                          .profile = &a->profile,
                                          .masters = a->config.masters,
                                          .master_n = a->config.master_n,
                                          .on_other_frame =
                                              m->h->c->upkeep != NULL ? upkeep_order_take : agent_jobs_take,
                                          .on_gone = on_gone,
                                          .on_fatal = on_masters_fatal,
                                          .ctx = a};
    a->uplink = uplink_open(&uplink);
    CHECK(a->uplink != NULL);
    const struct volumes_options volumes = {.hostname = a->config.hostname,
                                            .send = volumes_send,
                                            .send_points = points_send,
                                            .obeys = volumes_obey,
                                            .ctx = a};
    if (m->h->c->world->kept != NULL || m->h->c->world->stock != NULL || m->h->c->cfg.mode == MODE_LEASES ||
        m->h->c->failover != NULL)
        a->volumes = volumes_open(&volumes);
    const struct engine_options engine = {.loop = loop,
                                          .net = net,
                                          .store = &a->store,
                                          .scope = &a->scope,
                                          .volumes = a->volumes,
                                          .fabric = a->fabric,
                                          .containment = &a->containment,
                                          .endpoint = a->config.endpoint,
                                          .tasks_max = (size_t)a->config.tasks_max,
                                          .kept_max = (size_t)a->config.kept_max,
                                          .kept_age_ms = a->config.kept_age_s * 1000,
                                          .send = send_update,
                                          .on_room_changed = on_room_changed,
                                          .on_fatal = on_engine_fatal,
                                          .ctx = a};
    rc = engine_open(&engine, &a->engine, err);
    if (rc != 0) return rc;
    rc = uplink_connect(a->uplink, a->engine, a->volumes, err);
    if (rc == 0 && m->h->c->cfg.mode == MODE_BACKUPS) agent_jobs_start(a);
    if (rc != 0 || a->strays.n == 0) return rc;
    CHECK(uv_timer_init(loop, &a->strays_timer) == 0);
    a->strays_timer.data = a;
    return uv_timer_start(&a->strays_timer, on_strays_timer, 3000, 3000);
}

void agent_start(struct machine *m) {
    struct host *h = m->h;
    struct err err = {0};
    struct host *before = shim_enter(h);
    struct sim_agent *a = calloc(1, sizeof *a);
    CHECK(a != NULL && !h->up);
    h->up = true;
    h->life++;
    m->process = a;
    cluster_say(h->c, h, "starts");
    configure(a, m);
    if (parts_open(a, m, &err) != 0) cluster_red(h->c, "agent-open", "agent %s does not start: %s", h->name, err.text);
    shim_enter(before);
}
