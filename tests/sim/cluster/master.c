/* SPDX-License-Identifier: Apache-2.0
 * A master's process: what is shipped, from master.h down to the replica. The judges stand between the two: they see
 * each command before the master applies it. */
#include "scheduler/master.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "health.h"
#include "operations/upkeep.h"
#include "voters/placement.h"

#define AGENT_TIMEOUT_MS     5000
#define FRAMEWORK_TIMEOUT_MS 8000
#define DEFAULT_BRAKE_MS     600000
#define HISTORY_TASKS        50
#define FILES_MAX            65536
#define LINK_PORT            5061
#define HTTP_PORT            5050

struct process {
    struct master_config config;
    struct master *master;
    uv_timer_t timer;
};

struct state *__real_state_new(void);
struct state *__wrap_state_new(void);
int __real_replica_open(uv_loop_t *loop, const struct replica_config *config, const struct replica_app *app,
                        struct replica **ret, struct err *err);
int __wrap_replica_open(uv_loop_t *loop, const struct replica_config *config, const struct replica_app *app,
                        struct replica **ret, struct err *err);

/* The first that a master makes is its own; others are on their way to replace it. */
struct state *__wrap_state_new(void) {
    struct state *state = __real_state_new();
    if (shim_host != NULL && shim_host->c->world != NULL && shim_host->state == NULL) shim_host->state = state;
    return state;
}

int __wrap_replica_open(uv_loop_t *loop, const struct replica_config *config, const struct replica_app *app,
                        struct replica **ret, struct err *err) {
    struct host *h = shim_host;
    struct replica_app judged = *app;
    if (h->c->world == NULL) return __real_replica_open(loop, config, app, ret, err);
    h->scheduler = *app;
    host_judge(&judged);
    struct replica_config installed = *config;
    if (h->c->upkeep != NULL) upkeep_version_mark(h, installed.program_version);
    int rc = __real_replica_open(loop, &installed, &judged, &h->replica, err);
    *ret = h->replica;
    return rc;
}

static void on_fatal(void *ctx, int exit_status) {
    struct host *h = ctx;
    cluster_red(h->c, "fatal", "master %s ends with %d", h->name, exit_status);
    longjmp(h->c->escape, 1);
}

static void on_tick(uv_timer_t *timer) {
    while (master_tick(((struct process *)timer->data)->master, clock_mono_ms())) {
    }
}

static void address_set(const struct host *h, uint16_t port, struct address *ret, char *text) {
    CHECK(address_parse(h->address, 0, 0, ret, NULL) == 0);
    ret->port = port;
    snprintf(text, REPLICA_ADDRESS_MAX, "%.40s:%u", ret->host, port);
}

int master_start(struct host *h, const struct replica_config *replica, struct err *err) {
    struct process *p = calloc(1, sizeof *p); /* left to the end of the run, as all of a process */
    struct master_process process = {.ctx = h, .on_fatal = on_fatal};
    CHECK(p != NULL);
    p->config = (struct master_config){.replica = *replica,
                                       .brake = {.percent = 55, .hold_ms = 2 * AGENT_TIMEOUT_MS},
                                       .agent_timeout_ms = AGENT_TIMEOUT_MS,
                                       .framework_reregister_timeout_ms = FRAMEWORK_TIMEOUT_MS,
                                       .history_tasks = HISTORY_TASKS};
    if (h->c->health != NULL) {
        p->config.agent_timeout_ms = h->c->health->agent_timeout_ms;
        p->config.brake.hold_ms = DEFAULT_BRAKE_MS;
    }
    if (h->c->cfg.mode == MODE_VOTERS) placement_configure(h, &p->config);
    address_set(h, HTTP_PORT, &p->config.http_listen, p->config.http_advertise);
    address_set(h, LINK_PORT, &p->config.link_listen, p->config.link_advertise);
    snprintf(p->config.hostname, sizeof p->config.hostname, "%s", h->name);
    shares_make(FILES_MAX, UINT64_MAX, &process.shares);
    int rc = master_open(&p->config, &process, &h->loop, &p->master, err);
    if (rc != 0) return rc;
    CHECK(uv_timer_init(&h->loop, &p->timer) == 0);
    p->timer.data = p;
    return uv_timer_start(&p->timer, on_tick, MASTER_TICK_MS, MASTER_TICK_MS);
}
