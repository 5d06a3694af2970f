/* SPDX-License-Identifier: Apache-2.0
 * What is done to agents and frameworks, drawn and numbered as in nemesis.c; and how a world of tasks comes to rest. */
#include <inttypes.h>
#include <string.h>

#include "backups/offsite.h"
#include "base/check.h"
#include "scheduler/state/drain.h"
#include "batches.h"
#include "copies.h"
#include "exclusive.h"
#include "kept.h"
#include "revisions.h"
#include "stock.h"
#include "undo.h"

#define REST_MS       150000u
#define OPENING_MS    10500u
#define UNDRAIN_TRIES 50u

static struct machine *machine_at(struct cluster *c, uint64_t n) {
    return &c->world->machines[n % c->world->machine_count];
}

/* ---- agents ---- */

static void agent_crashes(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 5, nemesis_one_in(c, 5) ? 8000 : 900);
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "agent %s crashes for %u ms", m->h->name, (unsigned)ms) || !m->h->up) return;
    agent_crash(m);
    agent_restart(m, ms * MS);
    c->struck[STRIKE_AGENT_CRASH] = true;
}

static void power_back(void *ctx) {
    struct machine *m = ctx;
    m->h->dark = false;
    agent_restart(m, 1);
}

void machine_power_cut(struct machine *m, uint64_t ms) {
    if (m->h->dark) return;
    m->h->dark = true;
    fates_doubt(m);
    agent_crash(m);
    tasks_power_lost(m);
    work_power_lost(m->work, m->h->c);
    m->boot++;
    world_at(m->h, ms * MS, power_back, m);
}

static void agent_reboots(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 100, nemesis_one_in(c, 3) ? 9000 : 2000);
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "the host of agent %s loses power for %u ms", m->h->name, (unsigned)ms)) return;
    machine_power_cut(m, ms);
    c->struck[STRIKE_AGENT_REBOOT] = true;
}

static void power_goes(void *ctx) {
    machine_power_cut(ctx, 500);
}

static void halt_begins(const struct machine *m) {
    struct host *before = shim_enter(m->h);
    engine_halt(m->process->engine, HALT_REBOOT, master_link_is_welcome(uplink_masters(m->process->uplink)));
    shim_enter(before);
}

/* The host does not always wait until its tasks have ended. */
static void host_shuts_down(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 1, nemesis_one_in(c, 2) ? 6000 : 300);
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "the host of agent %s shuts down within %u ms", m->h->name, (unsigned)ms) || !m->h->up) return;
    halt_begins(m);
    world_at(m->h, ms * MS, power_goes, m);
    c->struck[STRIKE_AGENT_SHUTDOWN] = true;
}

static void work_lost(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 5, 2000);
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "agent %s loses its work directory", m->h->name) || !m->h->up) return;
    c->world->strays = true;
    agent_crash(m);
    m->work = work_new(c);
    agent_restart(m, ms * MS);
    c->struck[STRIKE_WORK_LOST] = true;
}

static void one_pauses(struct cluster *c) {
    bool agent = nemesis_one_in(c, 2);
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 20, nemesis_one_in(c, 4) ? 9000 : 900);
    struct host *h =
        agent ? machine_at(c, who)->h : &c->hosts[HOSTS_MAX + AGENTS_MAX + who % c->world->framework_count];
    if (!nemesis_may(c, "%s stands still for %u ms", h->name, (unsigned)ms) || !h->up) return;
    h->paused_until_us = c->now_us + ms * MS;
    c->struck[agent ? STRIKE_AGENT_PAUSE : STRIKE_FRAMEWORK_PAUSE] = true;
}

static void one_cut(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), masters = nemesis_pick(c, 0, 1u << HOSTS_MAX),
             ways = nemesis_pick(c, 0, 3);
    unsigned place = HOSTS_MAX + (unsigned)(who % 2 == 0 ? who / 2 % c->world->machine_count
                                                         : AGENTS_MAX + who / 2 % c->world->framework_count);
    if (nemesis_one_in(c, 2)) masters = UINT64_MAX;
    if (!nemesis_may(c, "%s is cut off %s", c->hosts[place].name,
                     ways == 0   ? "from hearing masters"
                     : ways == 1 ? "from telling masters"
                                 : "both ways"))
        return;
    for (unsigned i = 0; i < HOSTS_MAX; i++) {
        if ((masters >> i & 1) == 0) continue;
        if (ways != 1) c->cut[i][place] = true;
        if (ways != 0) c->cut[place][i] = true;
    }
    c->struck[STRIKE_LINK_CUT] = true;
}

/* One link between an agent and a master is a condition of the seed, and never heals. */
static void link_keep_broken(struct cluster *c) {
    unsigned master = (unsigned)(c->cfg.seed % c->cfg.voters);
    unsigned place = host_place(machine_at(c, c->cfg.seed / c->cfg.voters)->h);
    if (c->cfg.voters >= 3) c->cut[master][place] = c->cut[place][master] = true;
}

static void links_heal(struct cluster *c, bool all) {
    uint64_t mask = nemesis_pick(c, 0, 1u << (AGENTS_MAX + FRAMEWORKS_MAX));
    for (unsigned place = HOSTS_MAX; place < EXTRA_PLACE; place++)
        for (unsigned i = 0; (all || (mask >> (place - HOSTS_MAX) & 1) != 0) && i < HOSTS_MAX; i++)
            c->cut[i][place] = c->cut[place][i] = false;
    link_keep_broken(c);
}

static void clocks_drift(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ppm = nemesis_rate(c, nemesis_pick(c, 500000, 2000000));
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "the clock of agent %s runs at %u ppm", m->h->name, (unsigned)ppm)) return;
    shim_rate(m->h, ppm);
    c->struck[STRIKE_AGENT_DRIFT] = true;
}

static void shim_killed(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), task = nemesis_pick(c, 0, 1000);
    struct machine *m = machine_at(c, who);
    if (!nemesis_may(c, "a shim of agent %s is killed", m->h->name) || tasks_running(m) == 0) return;
    tasks_kill_one(m, task);
    c->struck[STRIKE_SHIM_KILLED] = true;
}

static void framework_crashes(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000);
    unsigned n = (unsigned)(who % c->world->framework_count);
    if (!nemesis_may(c, "framework f%u fails over", n + 1)) return;
    client_crash(c->world->frameworks[n]);
    c->struck[STRIKE_FRAMEWORK_CRASH] = true;
}

/* ---- an operator ---- */

/* Takes an agent away, or gives it back. Meanwhile no task may get there: a look at the state finds it. */
static void operator_drains(struct cluster *c) {
    uint64_t who = nemesis_pick(c, 0, 1000), ms = nemesis_pick(c, 0, nemesis_one_in(c, 2) ? 300 : 6000);
    bool back = !nemesis_one_in(c, 3);
    struct machine *m = machine_at(c, who);
    struct host *leader = nemesis_leader(c);
    struct err err;
    if (leader != NULL && leader->state != NULL && state_check(leader->state, &err) != 0)
        cluster_red(c, "state", "node %" PRIu64 ": %s", leader->id, err.text);
    bool may = back ? nemesis_may(c, "agent %s is given back", m->h->name)
                    : nemesis_may(c, "agent %s is drained within %u ms", m->h->name, (unsigned)ms);
    if (!may || leader == NULL) return;
    host_drain(leader, work_agent_id(m->work), back ? -1 : (int64_t)ms);
    c->struck[STRIKE_DRAIN] = true;
}

static bool none_drained(const struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    const struct agent *agent = NULL;
    if (leader == NULL || leader->state == NULL) return false;
    while ((agent = state_agent_next(leader->state, agent == NULL ? 0 : agent->number)) != NULL)
        if (agent_drains(agent)) return false;
    return true;
}

static void operator_undrains(struct cluster *c) {
    for (unsigned tries = 0; !c->red && !none_drained(c); tries++) {
        struct host *leader = nemesis_leader(c);
        const struct agent *agent = NULL;
        while (leader != NULL && (agent = state_agent_next(leader->state, agent == NULL ? 0 : agent->number)) != NULL)
            if (agent_drains(agent)) host_drain(leader, agent->id, -1);
        cluster_run(c, 200);
        if (tries > UNDRAIN_TRIES) cluster_red(c, "no-rest", "an agent is still drained");
    }
}

/* ---- the leader, in the middle of a step ---- */

static void ambush_strikes(void *ctx) {
    struct cluster *c = ctx;
    if (c->world->ambush_agent && !c->world->calm) {
        struct machine *m = &c->world->machines[c->world->ambush_place];
        machine_power_cut(m, 300);
        c->struck[STRIKE_AGENT_REBOOT] = true;
        return;
    }
    struct host *leader = nemesis_leader(c);
    if (leader == NULL || !leader->up || c->red || c->world->calm) return;
    if (c->world->ambush_cuts)
        wire_isolate(c, host_place(leader));
    else
        host_crash(leader);
    c->struck[STRIKE_AMBUSH] = true;
}

void world_step(struct cluster *c, enum step step, const struct host *agent) {
    struct world *w = c->world;
    if (w->ambush_agent && agent == NULL) return;
    if (step == STEP_NONE || w->ambush != step) return;
    w->ambush = STEP_NONE;
    if (agent != NULL) w->ambush_place = host_place(agent) - HOSTS_MAX;
    world_at(w->machines[0].h, w->ambush_us, ambush_strikes, c);
}

static void ambush(struct cluster *c) {
    static const char *const names[] = {"", "a launch", "a report", "an acknowledgement", "a kill"};
    uint64_t step = nemesis_pick(c, 1, STEP_COUNT - 1), us = nemesis_pick(c, 0, nemesis_one_in(c, 2) ? 3000 : 30000);
    bool cuts = nemesis_one_in(c, 2), agent = nemesis_one_in(c, 4);
    if (agent) step = step % 2 == 0 ? STEP_REPORT : STEP_LAUNCH; /* the others are not its own */
    if (!nemesis_may(c, "%s %u us after %s",
                     agent  ? "the host of an agent loses power"
                     : cuts ? "the leader is cut off"
                            : "the leader crashes",
                     (unsigned)us, names[step]))
        return;
    c->world->ambush_agent = agent;
    c->world->ambush = (enum step)step;
    c->world->ambush_us = us;
    c->world->ambush_cuts = cuts;
}

/* A new leader lets a rebooted agent wait for 10 s, and under the other faults hardly a term lasts so long. */
void world_opening(struct cluster *c) {
    struct world *w = c->world;
    uint64_t us = nemesis_pick(c, 0, 200);
    cluster_run(c, OPENING_MS);
    if (nemesis_may(c, "the host of an agent loses power %u us after a launch", (unsigned)us)) {
        w->ambush_agent = true;
        w->ambush = STEP_LAUNCH;
        w->ambush_us = us;
    }
    cluster_run(c, 2000);
}

void world_harm(struct cluster *c) {
    links_heal(c, false);
    if (nemesis_one_in(c, 3)) agent_crashes(c);
    if (nemesis_one_in(c, 8)) agent_reboots(c);
    if (nemesis_one_in(c, 10)) host_shuts_down(c);
    if (nemesis_one_in(c, 25)) work_lost(c);
    if (nemesis_one_in(c, 4)) one_pauses(c);
    if (nemesis_one_in(c, 3)) one_cut(c);
    if (nemesis_one_in(c, 8)) clocks_drift(c);
    if (nemesis_one_in(c, 5)) shim_killed(c);
    if (nemesis_one_in(c, 6)) framework_crashes(c);
    if (nemesis_one_in(c, 2)) ambush(c);
    if (nemesis_one_in(c, 4)) operator_drains(c);
    maintenance_round(c);
    quotas_round(c);
    if (c->world->copies != NULL) owner_round(c);
    if (c->cfg.mode == MODE_VOLUMES) kept_round(c);
    if (c->cfg.mode == MODE_UNDO) undo_round(c);
    if (c->cfg.mode == MODE_BACKUPS) offsite_round(c);
    if (c->world->attempts != NULL) batches_round(c);
    if (c->world->exclusive != NULL) exclusive_round(c);
    if (c->world->revisions != NULL) revisions_round(c);
    stock_round(c);
}

/* ---- rest ---- */

static bool at_rest(struct cluster *c) {
    const struct world *w = c->world;
    for (unsigned i = 0; i < w->framework_count; i++)
        if (!client_settled(w->frameworks[i])) return false;
    for (unsigned i = 0; i < w->machine_count; i++)
        if (!agent_idle(&w->machines[i])) return false;
    return true;
}

static bool all_free(struct cluster *c) {
    const struct world *w = c->world;
    for (unsigned i = 0; i < w->machine_count; i++)
        if (w->machines[i].whole_us < w->rest_us) return false;
    return true;
}

static void not_at_rest(struct cluster *c) {
    struct world *w = c->world;
    for (unsigned i = 0; i < w->machine_count && !c->red; i++)
        if (!agent_idle(&w->machines[i]))
            cluster_red(
                c, "no-rest", "agent %s is %s after %u s with %u shims and %zu tasks", w->machines[i].h->name,
                w->machines[i].h->up ? "up" : "down", REST_MS / 1000, tasks_running(&w->machines[i]),
                w->machines[i].process == NULL ? 0 : task_table_count(engine_tasks(w->machines[i].process->engine)));
    fates_end(w);
    cluster_red(c, "no-rest", "a framework is not subscribed or owes acknowledgements after %u s", REST_MS / 1000);
}

void world_calm(struct cluster *c) {
    if (c->world->copies != NULL) {
        c->world->copies->step_crashes = 0;
        cluster_run(c, 20); /* a last crash may be on its way */
    }
    c->world->calm = true;
    c->world->ambush = STEP_NONE;
}

void world_heal(struct cluster *c) {
    struct world *w = c->world;
    w->closing = true;
    links_heal(c, true);
    for (unsigned place = HOSTS_MAX; place < EXTRA_PLACE; place++) {
        c->hosts[place].paused_until_us = 0;
        if (c->hosts[place].c != NULL) shim_rate(&c->hosts[place], 1000000);
    }
    for (unsigned i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (!agent_stranded(m)) continue;
        agent_crash(m);
        agent_start(m);
    }
    maintenance_end(c);
    operator_undrains(c);
    quotas_reset(c);
    if (w->copies != NULL) owner_end(c);
    if (w->attempts != NULL) batches_end(c);
    if (w->exclusive != NULL) exclusive_end(c);
    if (w->revisions != NULL) revisions_end(c);
    if (c->cfg.mode == MODE_VOLUMES) kept_end(c);
    if (c->cfg.mode == MODE_UNDO) undo_end(c);
    if (c->cfg.mode == MODE_BACKUPS) offsite_end(c);
    if (w->kept != NULL || w->exclusive != NULL) {
        maintenance_clear(c); /* a restore may have brought windows and drains back */
        operator_undrains(c);
    }
    if (!cluster_until(c, at_rest, REST_MS) && !c->red) not_at_rest(c);
    stock_end(c);
    w->rest_us = c->now_us;
    if (!c->red && !cluster_until(c, all_free, REST_MS) && !c->red)
        cluster_red(c, "lent", "not all that the agents have is offered %u s after the last task ended",
                    REST_MS / 1000);
    fates_end(w);
    stock_judge_end(c);
}
