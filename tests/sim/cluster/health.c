/* SPDX-License-Identifier: Apache-2.0
 * One seed of the health checker: start, faults, questions, healing. */
#include "health.h"

#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "conditions.h"
#include "incidents/blackouts.h"
#include "incidents/history_judge.h"
#include "scheduler/state/command.h"
#include "scheduler/state/services/services.h"
#include "wire/json.h"

#define SETUP_MS         120000u
#define CLEAR_MS         120000u
#define POLL_MS          2000u
#define SHORT_TIMEOUT_MS 15000u
#define MOVE_MARGIN_MS   30000u
#define PADDING_BYTES    2000
#define LATE_SERVICE     "late" /* deployed in a busy cluster when the faults start */

const char *const health_service_names[HEALTH_SERVICES] = {"web", "db", "pinned"};

/* The CLI waits for 10 s. The rest is the failover time of a slow cluster in docs/reference/LIMITS.md. */
uint64_t health_patience_ms(const struct cluster *c) {
    return 10000 + 12 * c->health->sync_ms + 10 * c->health->round_trip_ms;
}

/* ---- the workload ---- */

void health_deploy(struct cluster *c, const char *name, unsigned copies, const struct host *on) {
    struct host *leader = nemesis_leader(c);
    char text[PADDING_BYTES + 512], constraint[64] = "";
    ProtobufCMessage *spec = NULL;
    if (leader == NULL || leader->tickets > 16 || state_service_by_name(leader->state, name) != NULL) return;
    if (on != NULL) snprintf(constraint, sizeof constraint, ",\"constraints\":[\"node.hostname == %s\"]", on->name);
    int len =
        snprintf(text, sizeof text, "{\"command\":\"%0*d\",\"user\":\"root\",\"resources\":\"cpus:0.1;mem:32\"%s}",
                 PADDING_BYTES, 0, constraint);
    CHECK(json_parse_exact(&conclave__services__spec__descriptor, (uint8_t *)text, (size_t)len, &c->health->answers,
                           &spec, NULL) == 0);
    const struct command *put = COMMAND(service_put, .name = (char *)name, .spec = (Conclave__Services__Spec *)spec,
                                        .has_count = 1, .count = copies);
    host_command(leader, put->message);
}

unsigned health_copies(const struct cluster *c, const char *name) {
    unsigned count = 0;
    for (unsigned i = 0; i < c->world->machine_count; i++)
        count += tasks_running_named(&c->world->machines[i], name);
    return count;
}

static void leadership_observe(struct cluster *c) {
    struct health_run *run = c->health;
    const struct host *leader = nemesis_leader(c);
    unsigned storing = 0;
    for (unsigned i = 0; leader != NULL && i < c->cfg.voters; i++) {
        const struct host *h = &c->hosts[i];
        storing += h->up && !h->disk_hung && h->paused_until_us != PARKED_US && h->harm != HARM_WIPED &&
                   health_connects(leader, h);
    }
    if (run->fault_count > 0 && leader != run->steady_leader) run->steady_leader = NULL;
    if (leader != NULL && leader->paused_until_us != PARKED_US) {
        const struct raft *core = &leader->replica->local.core;
        bool could_commit = storing > c->cfg.voters / 2 && core->commit_index == core_last_index(core);
        if (could_commit || core->commit_index > run->commit_index) run->quorum_ms = cluster_ms(c);
        run->commit_index = core->commit_index;
    }
    if (cluster_ms(c) - run->quorum_ms > run->longest_outage_ms)
        run->longest_outage_ms = cluster_ms(c) - run->quorum_ms;
}

void health_step(struct cluster *c) {
    struct health_run *run = c->health;
    struct host *leader = nemesis_leader(c);
    if (run->busy && leader != NULL && leader->tickets < 4 && cluster_chance(c, 400))
        host_propose(leader, 1, cluster_chance(c, 100) ? 3000 : 100);
    cluster_run(c, HEALTH_STEP_MS);
    leadership_observe(c);
    for (unsigned i = 0; i < HEALTH_SERVICES; i++) {
        if (health_copies(c, health_service_names[i]) > 0)
            run->down_ms[i] = 0;
        else if (leader != NULL)
            run->down_ms[i] += HEALTH_STEP_MS;
    }
}

static void run_for(struct cluster *c, uint64_t ms) {
    for (uint64_t end_ms = cluster_ms(c) + ms; !c->red && cluster_ms(c) < end_ms;)
        health_step(c);
}

/* ---- a cluster without complaints ---- */

/* DISK_SLOW is correct for a disk that is slower than its documented threshold. */
static bool is_expected(const struct cluster *c, const char *code) {
    return c->health->sync_ms >= DISK_SLOW_WRITE_MS && strcmp(code, "DISK_SLOW") == 0;
}

static unsigned full_tolerance(const struct cluster *c) {
    return (c->cfg.voters - 1) / 2;
}

/* Returns 0 if the cluster has no alarm, no open alert and its full tolerance. */
static int complaint_find(struct cluster *c, struct err *err) {
    const Conclave__Admin__Status *status = operator_status(c);
    if (status == NULL) return err_set(err, ERR_BUSY, "no master answers");
    for (size_t i = 0; i < status->n_alarms; i++)
        if (!is_expected(c, status->alarms[i]->code))
            return err_set(err, ERR_BUSY, "%s: %s", status->alarms[i]->code, status->alarms[i]->text);
    if (status->tolerance != full_tolerance(c)) return err_set(err, ERR_BUSY, "the tolerance is %u", status->tolerance);
    for (const struct open_alert *a = c->health->alerts; a < c->health->alerts + c->health->alert_count; a++)
        if (!is_expected(c, a->name)) return err_set(err, ERR_BUSY, "the alert for %s %s is open", a->kind, a->name);
    return 0;
}

/* ---- the phases ---- */

static void slowness_draw(struct cluster *c) {
    static const uint64_t syncs_ms[] = {0, 100, 400, 1000}, round_trips_ms[] = {0, 160, 300};
    struct health_run *run = c->health;
    run->sync_ms = syncs_ms[nemesis_pick(c, 0, ARRAY_SIZE(syncs_ms) - 1)];
    run->round_trip_ms = round_trips_ms[nemesis_pick(c, 0, ARRAY_SIZE(round_trips_ms) - 1)];
    conditions_set_syncs(c, run->sync_ms);
    conditions_set_distance(c, run->round_trip_ms, run->round_trip_ms > 0 ? 10 : 0);
    c->struck[STRIKE_ONLY_SLOW] = run->sync_ms + run->round_trip_ms > 0;
}

static bool agents_registered(struct cluster *c) {
    for (unsigned i = 0; i < c->world->machine_count; i++)
        if (!agent_idle(&c->world->machines[i])) return false;
    return nemesis_leader(c) != NULL;
}

static bool services_run(struct cluster *c) {
    bool complete = true;
    for (unsigned i = 0; i < HEALTH_SERVICES; i++) {
        unsigned copies = i == HEALTH_WEB ? 2 : 1;
        health_deploy(c, health_service_names[i], copies, i == HEALTH_PINNED ? c->world->machines[0].h : NULL);
        complete &= health_copies(c, health_service_names[i]) >= copies;
    }
    return complete;
}

/* On slow disks, a learner takes long enough to join that an alert fires, and that alert needs a few syncs to be sent.
 * The start is complete only when no such alert is on its way. */
static bool has_settled(struct cluster *c, struct err *err) {
    if (!services_run(c) || complaint_find(c, err) != 0) return false;
    if (!c->struck[STRIKE_LEARNER] || c->health->sync_ms == 0) return true;
    run_for(c, 4 * c->health->sync_ms);
    return complaint_find(c, err) == 0;
}

bool health_machines_start(struct cluster *c) {
    world_new(c);
    for (unsigned i = 0; i < c->host_count; i++)
        host_start(&c->hosts[i]);
    if (!cluster_until(c, agents_registered, SETUP_MS) ||
        (!c->health->grouped && operator_send(nemesis_leader(c), "PUT", "config", "{\"webhook_grouping\":0}") != 200) ||
        operator_send(nemesis_leader(c), "PUT", "config/webhook_url", "{\"text\":\"http://localhost/\"}") != 200) {
        cluster_red(c, "health-setup", "the agents do not register, or the webhook cannot be set");
        return false;
    }
    return true;
}

void health_cluster_start(struct cluster *c) {
    struct err err = {.text = "the services do not run"};
    if (!health_machines_start(c)) return;
    if (nemesis_one_in(c, 5) && nemesis_leader(c) != NULL) {
        struct host *learner = host_new(c, true);
        host_start(learner);
        c->struck[STRIKE_LEARNER] = members_change(nemesis_leader(c), REPLICA_ADD, learner, false);
    }
    while (!c->red && !has_settled(c, &err)) {
        run_for(c, 1000);
        if (cluster_ms(c) > SETUP_MS) cluster_red(c, "health-setup", "%s", err.text);
    }
    run_for(c, nemesis_pick(c, 0, 3000));
}

static void faultless_watch(struct cluster *c) {
    struct err err;
    for (uint64_t end_ms = cluster_ms(c) + HEALTH_ASK_MS; !c->red && cluster_ms(c) < end_ms; run_for(c, POLL_MS))
        if (complaint_find(c, &err) != 0) cluster_red(c, "false-alarm", "nothing has failed, but %s", err.text);
}

static void faults_endure(struct cluster *c) {
    const struct health_run *run = c->health;
    const unsigned move_ms = SHORT_TIMEOUT_MS + MOVE_MARGIN_MS;
    bool one_agent = run->fault_count == 1 && health_faults_on(c, RUNS_AGENT) == 1;
    run_for(c, move_ms);
    if (run->busy && one_agent && run->agent_timeout_ms > 0 && health_copies(c, LATE_SERVICE) < AGENTS_MAX)
        cluster_red(c, "work-stuck", "only %u of %u new copies run %u s after %s became faulty",
                    health_copies(c, LATE_SERVICE), AGENTS_MAX, move_ms / 1000, run->faults[0].host->name);
    run_for(c, HEALTH_ASK_MS - move_ms + nemesis_pick(c, 0, 3000));
}

static void answers_check(struct cluster *c) {
    const Conclave__Admin__Status *status = operator_status(c);
    if (status == NULL) {
        cluster_red(c, "health-setup", "no master answers");
        return;
    }
    health_claims_try(c, status);
    if (status->tolerance + health_faults_on(c, RUNS_MASTER) < full_tolerance(c))
        cluster_red(c, "false-alarm", "the tolerance is %u with %u faulty masters", status->tolerance,
                    health_faults_on(c, RUNS_MASTER));
}

/* The record of an agent whose directory is lost needs an operator's decision. */
static void lost_agents_forget(struct cluster *c) {
    for (unsigned i = 0; i < HEALTH_FAULTS_MAX; i++) {
        char *id = (char *)c->health->faults[i].lost_agent_id;
        if (id != NULL) host_command(nemesis_leader(c), COMMAND(agent_forget, .agent_id = id)->message);
    }
}

/* WORK_FAILS stays until the operator confirms the repair by restarting the agent, as its advice says. */
static void repaired_agents_restart(struct cluster *c) {
    for (unsigned i = 0; i < HEALTH_FAULTS_MAX; i++) {
        const struct partial_fault *f = &c->health->faults[i];
        if (f->kind != STRIKE_DISK_FULL || f->host->runs != RUNS_AGENT) continue;
        agent_crash(world_machine(f->host));
        agent_start(world_machine(f->host));
    }
}

static void recovery_check(struct cluster *c) {
    struct err err = {.text = "the services do not run"};
    c->healed_ms = cluster_ms(c);
    health_faults_heal(c);
    if (webhook_alert(c, "alarm", "WORK_FAILS") != NULL) repaired_agents_restart(c);
    while (!c->red && (complaint_find(c, &err) != 0 || !services_run(c))) {
        if (cluster_ms(c) > c->healed_ms + CLEAR_MS)
            cluster_red(c, "alarm-stays", "%u s after healing, %s", CLEAR_MS / 1000, err.text);
        lost_agents_forget(c);
        run_for(c, 2 * POLL_MS);
    }
}

void health_seed(struct cluster *c) {
    static struct health_run run; /* each seed has its own process */
    c->health = &run;
    arena_init(&run.answers, 256u << 20);
    run.busy = c->struck[STRIKE_BUSY] = nemesis_one_in(c, 2);
    run.agent_timeout_ms = nemesis_one_in(c, 6) ? 0 : SHORT_TIMEOUT_MS;
    c->snapshot_bytes = nemesis_one_in(c, 3) ? 60u << 10 : 1u << 30;
    run.grouped = c->cfg.seed % 2 == 0;
    bool faultless = nemesis_one_in(c, 8);
    if (faultless) slowness_draw(c);
    health_cluster_start(c);
    if (c->red) return;
    run.steady_leader = nemesis_leader(c);
    run.longest_outage_ms = run.alerts_fired = 0;
    if (!faultless) health_faults_inject(c);
    const unsigned fault_count = run.fault_count;
    if (run.busy) health_deploy(c, LATE_SERVICE, AGENTS_MAX, NULL);
    if (run.fault_count == 0)
        faultless_watch(c);
    else
        faults_endure(c);
    if (!c->red) answers_check(c);
    if (!c->red) recovery_check(c);
    if (!c->red && fault_count > 0) history_judge(c, fault_count);
    if (!c->red && !faultless && c->cfg.seed % 3 == 0) blackouts_check(c);
}
