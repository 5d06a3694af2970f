/* SPDX-License-Identifier: Apache-2.0
 * What an inbox stands on in mode q: system.h and package_file.h, a model of step.sh, and the host's power. */
#include <stdlib.h>
#include <string.h>

#include "agent/steps/steps.h"
#include "base/check.h"
#include "base/version.h"
#include "upkeep.h"
#include "wire/host_step/system.h"

#define VERDICT_MS 30000 /* step.sh waits longer, which would only slow the seeds down */

static const char *const work_names[WORK_KINDS] = {"check", "run", "reboot", "install"};

/* ---- the processes ---- */

void upkeep_version_mark(const struct host *h, char *version) {
    if (server_of(h)->is_upgraded) version[0] = '9';
}

int upkeep_order_take(void *agent, uint16_t type, const uint8_t *payload, size_t len, struct err *err) {
    struct sim_agent *a = agent;
    if (type != CONCLAVE__LINK__FRAME_TYPE__HOST_ORDER) return 0;
    if (a->steps == NULL) {
        a->steps = malloc(sizeof *a->steps); /* left to the end of the run */
        CHECK(a->steps != NULL);
        *a->steps = (struct agent_steps){uplink_masters(a->uplink), .enabled = true};
        inbox_init(&a->steps->inbox, INBOX_OF_AGENT, "/work");
    }
    return agent_steps_order_take(a->steps, payload, len, err);
}

static void back_plan(struct cluster *c, struct server *s, uint64_t ms) {
    if (cluster_ms(c) + ms > s->back_ms) s->back_ms = cluster_ms(c) + ms;
}

void server_process_kill(struct host *h, uint64_t ms) {
    if (h->runs == RUNS_MASTER)
        host_crash(h);
    else
        agent_crash(world_machine(h));
    back_plan(h->c, server_of(h), ms);
}

void server_power_off(struct cluster *c, struct server *s, uint64_t ms) {
    back_plan(c, s, ms);
    if (s->is_dark) return;
    cluster_say(c, NULL, "%s LOSES POWER for %u ms", s->name, (unsigned)ms);
    s->is_dark = true;
    s->boot++;
    s->runner.stage = RUNNER_IDLE;
    s->runner.launch_ms = 0;
    if (s->master != NULL) health_power_off(s->master);
    if (s->machine != NULL) health_power_off(s->machine->h);
}

static bool installation_is_open(const struct step_runner *r) {
    return r->work == WORK_INSTALL && r->state != NULL && strcmp(r->state, "succeeded") != 0 &&
           strcmp(r->state, "failed") != 0;
}

/* The master of a broken package runs, but takes no part in the cluster. Tasks are slow to start after some boots. */
static void server_start(struct cluster *c, struct server *s) {
    const bool is_broken = s->is_upgraded && c->upkeep->has_broken_package;
    if (s->is_dark && installation_is_open(&s->runner)) s->runner.launch_ms = cluster_ms(c) + 500;
    if (s->is_dark && s->machine != NULL && cluster_chance(c, 300))
        disk_of(s->machine)->starts_ms = cluster_ms(c) + rng_between(&c->rng, 1000, 12000);
    s->is_dark = false;
    s->back_ms = 0;
    if (s->master != NULL && !s->master->up && !is_broken && members_has(c, s->master->id)) health_power_on(s->master);
    if (s->machine != NULL && !s->machine->h->up && !s->is_removed) health_power_on(s->machine->h);
}

/* ---- step.sh ---- */

static void report(struct cluster *c, struct server *s, const char *state) {
    cluster_say(c, NULL, "STEP %s %s on %s: %s", work_names[s->runner.work], s->runner.id, s->name, state);
    s->runner.state = state;
    s->runner.result_boot = s->boot;
}

static void stage_set(struct cluster *c, struct step_runner *r, enum runner_stage stage, uint64_t ms) {
    r->stage = stage;
    r->due_ms = cluster_ms(c) + ms;
}

static void step_end(struct cluster *c, struct server *s, bool has_succeeded) {
    report(c, s, has_succeeded ? "succeeded" : "failed");
    s->runner.stage = RUNNER_IDLE;
    s->has_succeeded[s->runner.work] |= has_succeeded;
    if (has_succeeded) return;
    c->struck[STRIKE_STEP_FAILED] = true;
    if (s->is_held) c->upkeep->may_take_hosts = false;
}

static enum step_kind order_parse(const struct step_runner *r, char id[HOST_STEP_ID_BYTES]) {
    char name[16];
    CHECK(sscanf(r->order, "%63s %15s", id, name) == 2);
    enum step_kind work = WORK_CHECK;
    while (strcmp(work_names[work], name) != 0)
        CHECK(++work < WORK_KINDS);
    return work;
}

static void step_begin(struct cluster *c, struct server *s) {
    struct step_runner *r = &s->runner;
    char id[HOST_STEP_ID_BYTES];
    const enum step_kind work = order_parse(r, id);
    const bool is_known = strcmp(id, r->id) == 0;
    r->launch_ms = 0;
    if (is_known && !installation_is_open(r) && (work != WORK_CHECK || strcmp(r->state, "running") != 0)) return;
    if (!is_known) upkeep_step_judge(c, s, work);
    memcpy(r->id, id, sizeof id);
    r->work = work;
    report(c, s, "running");
    stage_set(c, r, RUNNER_WORKS, rng_between(&c->rng, 100, work == WORK_RUN ? 6000 : 2000));
}

static bool has_verdict(const struct step_runner *r, const char *verdict) {
    char line[sizeof r->verdict];
    snprintf(line, sizeof line, "%s %s\n", r->id, verdict);
    return strcmp(line, r->verdict) == 0;
}

static void version_install(struct cluster *c, struct server *s, bool is_new) {
    const uint64_t ms = rng_between(&c->rng, 200, 2000);
    s->is_upgraded = is_new;
    if (s->master != NULL) server_process_kill(s->master, ms);
    if (s->machine != NULL) server_process_kill(s->machine->h, ms);
    stage_set(c, &s->runner, RUNNER_RESTARTS, ms);
}

static void work_end(struct cluster *c, struct server *s) {
    if (s->runner.work == WORK_REBOOT) {
        server_power_off(c, s, rng_between(&c->rng, 2000, 12000));
    } else if (s->runner.work == WORK_INSTALL) {
        version_install(c, s, true);
    } else {
        const bool fails = s->runner.work == WORK_RUN && !c->upkeep->is_calm && cluster_chance(c, 80);
        step_end(c, s, !fails);
    }
}

static void runner_tick(struct cluster *c, struct server *s) {
    struct step_runner *r = &s->runner;
    const bool is_due = cluster_ms(c) >= r->due_ms;
    switch (r->stage) {
    case RUNNER_IDLE: /* A further process waits for the lock until now. */
        if (r->launch_ms != 0 && cluster_ms(c) >= r->launch_ms) step_begin(c, s);
        break;
    case RUNNER_WORKS:
        if (r->work == WORK_RUN && has_verdict(r, "abort"))
            step_end(c, s, false);
        else if (is_due)
            work_end(c, s);
        break;
    case RUNNER_RESTARTS:
        if (is_due && !s->is_upgraded) {
            c->struck[STRIKE_ROLLED_BACK] = true;
            step_end(c, s, false);
        } else if (is_due) {
            report(c, s, "awaits-verdict");
            stage_set(c, r, RUNNER_AWAITS_VERDICT, VERDICT_MS);
        }
        break;
    case RUNNER_AWAITS_VERDICT:
        if (has_verdict(r, "confirm"))
            step_end(c, s, true);
        else if (is_due)
            version_install(c, s, false);
        break;
    }
}

void server_tick(struct cluster *c, struct server *s) {
    if (s->back_ms != 0 && cluster_ms(c) >= s->back_ms) server_start(c, s);
    if (!s->is_dark) runner_tick(c, s);
}

/* ---- system.h ---- */

static struct step_runner *own_runner(void) {
    CHECK(shim_host->c->upkeep != NULL);
    return &server_of(shim_host)->runner;
}

const char *inbox_refusal(enum inbox_owner owner) {
    (void)owner;
    return NULL;
}

int step_unit_start(struct inbox *inbox, struct err *err) {
    (void)inbox, (void)err;
    own_runner()->launch_ms = cluster_ms(shim_host->c) + rng_between(&shim_host->c->rng, 10, 300);
    return 0;
}

int inbox_file_put(const struct inbox *inbox, const char *name, const char *text, struct err *err) {
    struct step_runner *r = own_runner();
    (void)inbox;
    if (strcmp(name, "order") == 0) snprintf(r->order, sizeof r->order, "%s", text);
    if (strcmp(name, "verdict") == 0) snprintf(r->verdict, sizeof r->verdict, "%s", text);
    return strcmp(name, "trigger") == 0 ? step_unit_start(NULL, err) : 0;
}

bool step_runner_is_alive(void) {
    return own_runner()->stage != RUNNER_IDLE;
}

void step_result_read(char *ret, size_t size) {
    const struct step_runner *r = own_runner();
    char version[REPLICA_VERSION_MAX] = "";
    *ret = '\0';
    if (r->state == NULL) return;
    if (server_of(shim_host)->is_upgraded) {
        snprintf(version, sizeof version, "%s", conclave_version);
        upkeep_version_mark(shim_host, version);
    }
    snprintf(ret, size, "%s\n%s\n%u\n0\n%s\nit has failed\n", r->id, r->state, r->result_boot, version);
}

bool boot_id_is_current(const char *boot_id) {
    return strtoul(boot_id, NULL, 10) == server_of(shim_host)->boot;
}

/* ---- package_file.h: a seed has one package, and only its length counts ---- */

uint64_t package_received(const char *dir, const HostPackage *package) {
    (void)dir, (void)package;
    return own_runner()->package_bytes;
}

int package_append(const char *dir, const HostPackage *package, uint64_t offset, ProtobufCBinaryData chunk,
                   struct err *err) {
    (void)dir, (void)package, (void)err;
    if (offset == 0 || offset == own_runner()->package_bytes) own_runner()->package_bytes = offset + chunk.len;
    return 0;
}

int package_read(const char *dir, const HostPackage *package, uint64_t offset, uint8_t *ret, size_t len,
                 struct err *err) {
    (void)dir, (void)package;
    memset(ret, 0, len);
    return offset + len <= own_runner()->package_bytes ? 0 : err_set(err, ERR_NOT_FOUND, "lacks the package");
}

void packages_remove(const char *dir) {
    (void)dir;
}
