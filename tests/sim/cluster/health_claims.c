/* SPDX-License-Identifier: Apache-2.0
 * Tests the cluster's answers by acting on them. Each trial runs in a forked copy of the simulation, so all trials of
 * an answer start from the state in which it was given. No trial heals a fault. */
#include <string.h>

#include "../../lib/child_run.h"
#include "base/check.h"
#include "conclave/catalog.pb-c.h"
#include "health.h"

#define WRITE_BYTES        16384u
#define WRITE_RETRY_MS     1000u
#define SURVIVAL_MARGIN_MS 10000u /* in addition to health_patience_ms */

struct trial {
    struct cluster *c;
    trial_fn *run;
    const void *claim;
};

static void trial_child(const void *ctx, void *ret) {
    const struct trial *t = ctx;
    struct verdict *v = ret;
    if (setjmp(t->c->escape) == 0) t->run(t->c, t->claim);
    v->red = t->c->red;
    v->trace = t->c->trace;
    memcpy(v->invariant, t->c->invariant, sizeof v->invariant);
    memcpy(v->why, t->c->why, sizeof v->why);
    memcpy(v->struck, t->c->struck, sizeof v->struck);
}

void health_trial_run(struct cluster *c, trial_fn *run, const void *claim) {
    struct verdict v = {0};
    const char *why;
    int signal;
    if (c->red) return;
    cluster_say(c, NULL, "TRIAL begins");
    if (!child_run(trial_child, &(struct trial){c, run, claim}, &v, sizeof v, &why, &signal)) {
        cluster_red(c, why, "a trial ended with signal %d", signal);
        return;
    }
    cluster_say(c, NULL, "TRIAL is over, and the run resumes");
    cluster_note(c, v.trace, 0, 0, 0);
    memcpy(c->struck, v.struck, sizeof c->struck);
    if (v.red) cluster_red(c, v.invariant, "%s", v.why);
}

static bool large_write_commits(struct cluster *c) {
    uint64_t retry_ms[HOSTS_MAX] = {0}, deadline_ms = cluster_ms(c) + health_patience_ms(c);
    c->acked_bytes_max = 0;
    while (!c->red && c->acked_bytes_max < WRITE_BYTES && cluster_ms(c) < deadline_ms) {
        for (unsigned i = 0; i < c->host_count; i++) {
            if (!host_leads(&c->hosts[i]) || cluster_ms(c) < retry_ms[i]) continue;
            host_propose(&c->hosts[i], 1, WRITE_BYTES);
            /* Four retries in one batch would not fit into a simulated log segment. */
            retry_ms[i] = cluster_ms(c) + WRITE_RETRY_MS + 2 * c->health->sync_ms;
        }
        health_step(c);
    }
    return c->acked_bytes_max >= WRITE_BYTES;
}

/* ---- "healthy" ---- */

/* Returns an active agent that does not run its probe service yet, or NULL. */
static const struct host *probes_deploy(struct cluster *c, const Conclave__Admin__Agents *agents) {
    const struct host *missing = NULL;
    for (size_t i = 0; i < agents->n_agents; i++) {
        const struct host *h = world_host(c, agents->agents[i]->http);
        char name[32];
        snprintf(name, sizeof name, "probe-%s", h->name);
        if (strcmp(agents->agents[i]->status, "active") != 0 || health_copies(c, name) > 0) continue;
        health_deploy(c, name, 1, h);
        missing = h;
    }
    return missing;
}

static void healthy_try(struct cluster *c, const void *claim) {
    const Conclave__Admin__Status *status = claim;
    const Conclave__Admin__Agents *agents =
        operator_get(&c->hosts[status->leader->id - 1], "agents", &conclave__admin__agents__descriptor);
    c->struck[STRIKE_TRIED_HEALTHY] = true;
    if (agents == NULL || !large_write_commits(c)) {
        cluster_red(c, "false-healthy", "the cluster is healthy, but a %s fails", agents ? "large write" : "read");
        return;
    }
    uint64_t deadline_ms = cluster_ms(c) + health_patience_ms(c);
    for (const struct host *missing; !c->red && (missing = probes_deploy(c, agents)) != NULL; health_step(c))
        if (cluster_ms(c) > deadline_ms)
            cluster_red(c, "false-healthy", "the cluster is healthy, but no task starts on %s", missing->name);
}

/* ---- "N masters may die", on which `upgrade check` also relies ---- */

static void masters_kill_try(struct cluster *c, const void *claim) {
    const unsigned *victims = claim;
    char names[64] = "", *end = names;
    c->struck[STRIKE_TRIED_TOLERANCE] = true;
    for (unsigned i = 0; i < c->cfg.voters; i++) {
        if ((*victims >> i & 1) == 0) continue;
        health_power_off(&c->hosts[i]);
        end = stpcpy(stpcpy(end, " "), c->hosts[i].name);
    }
    if (!large_write_commits(c))
        cluster_red(c, "false-tolerance", "the tolerance is %d, but no write commits without%s",
                    __builtin_popcount(*victims), names);
}

/* ---- "this machine can die" ---- */

static uint64_t predicted_ms(const Conclave__Catalog__MachineLoss *loss, const char *service) {
    for (size_t i = 0; i < loss->n_outages; i++)
        if (loss->outages[i]->service != NULL && strcmp(loss->outages[i]->service, service) == 0)
            return loss->outages[i]->ms;
    return 0;
}

static struct host *loss_host(struct cluster *c, const Conclave__Catalog__MachineLoss *loss) {
    for (unsigned i = 0; i < c->world->machine_count; i++)
        if (strcmp(c->world->machines[i].h->name, loss->machine) == 0) return c->world->machines[i].h;
    CHECK(loss->has_master);
    return &c->hosts[loss->master - 1];
}

static void machine_kill_try(struct cluster *c, const void *claim) {
    struct host *h = loss_host(c, claim);
    bool awaited[HEALTH_SERVICES];
    c->struck[STRIKE_TRIED_SURVIVAL] = true;
    for (unsigned i = 0; i < HEALTH_SERVICES; i++)
        awaited[i] = health_copies(c, health_service_names[i]) > 0;
    uint64_t margin_end_ms = cluster_ms(c) + health_patience_ms(c) + SURVIVAL_MARGIN_MS;
    health_power_off(h);
    if (h->runs == RUNS_MASTER && !large_write_commits(c))
        cluster_red(c, "false-survival", "%s can die, but no write commits without it", h->name);
    for (bool waiting = true; waiting && !c->red; health_step(c)) {
        waiting = false;
        for (unsigned i = 0; i < HEALTH_SERVICES; i++) {
            const char *name = health_service_names[i];
            if (!awaited[i] || health_copies(c, name) > 0) continue;
            waiting = true;
            if (cluster_ms(c) > margin_end_ms + predicted_ms(claim, name))
                cluster_red(c, "false-survival", "%s can die, but %s is down for longer than the predicted %u ms",
                            h->name, name, (unsigned)predicted_ms(claim, name));
        }
    }
}

static void survival_try(struct cluster *c, struct host *leader) {
    const Conclave__Catalog__Survival *survival =
        operator_get(leader, "survival", &conclave__catalog__survival__descriptor);
    if (survival == NULL && health_faults_on(c, RUNS_MASTER) == 0)
        cluster_red(c, "health-setup", "the leader does not say which machines can die");
    for (size_t i = 0; survival != NULL && i < survival->n_machines; i++) {
        if (survival->machines[i]->survives)
            health_trial_run(c, machine_kill_try, survival->machines[i]);
        else if (c->health->fault_count == 0 && survival->machines[i]->has_master)
            cluster_red(c, "false-alarm", "nothing has failed, but %s cannot die", survival->machines[i]->machine);
    }
}

/* ---- membership changes ---- */

struct change {
    struct host *leader;
    const char *verb;
    unsigned id;
};

/* A change that destroys the quorum is never answered, so the leader's log also shows that it was accepted. */
static void change_try(struct cluster *c, const void *claim) {
    const struct change *change = claim;
    struct host *leader = change->leader;
    char body[64];
    if (!leader->up) return;
    unsigned voters = members_voters(leader);
    snprintf(body, sizeof body, "{\"verb\":\"%s\",\"id\":%u}", change->verb, change->id);
    int status = operator_send(leader, "POST", "members", body);
    if (status != 200 && (!leader->up || members_voters(leader) == voters)) {
        if (c->health->fault_count == 0)
            cluster_red(c, "false-alarm", "nothing has failed, but %s is answered with %d", body, status);
        return;
    }
    c->struck[STRIKE_TRIED_CHANGE] = true;
    if (!large_write_commits(c))
        cluster_red(c, "unsafe-change", "no write commits after the accepted %s of n%u", change->verb, change->id);
}

static void changes_try(struct cluster *c, struct host *leader) {
    for (unsigned id = 1; id <= c->host_count; id++) {
        struct change change = {leader, nemesis_one_in(c, 2) ? "remove" : "demote", id};
        if (id > c->cfg.voters) change.verb = "promote";
        if (id != leader->id) health_trial_run(c, change_try, &change);
    }
}

/* ---- alerts ---- */

/* A missing alert is excused only by a missing quorum. */
static void unsent_alert_try(struct cluster *c, const void *service) {
    if (large_write_commits(c))
        cluster_red(c, "outage-unsent", "%s has been down for 60 s without an alert", (const char *)service);
}

static void alerts_check(struct cluster *c) {
    for (unsigned i = 0; i < HEALTH_SERVICES; i++) {
        if (c->health->down_ms[i] < HEALTH_ASK_MS) continue;
        c->struck[STRIKE_TRIED_ALERT] = true;
        if (!webhook_knows_outage(c, health_service_names[i]))
            health_trial_run(c, unsent_alert_try, health_service_names[i]);
    }
}

void health_claims_try(struct cluster *c, const Conclave__Admin__Status *status) {
    if (strcmp(status->health, "healthy") == 0) health_trial_run(c, healthy_try, status);
    for (unsigned victims = 1; victims < 1u << c->cfg.voters; victims++)
        if ((unsigned)__builtin_popcount(victims) == status->tolerance) health_trial_run(c, masters_kill_try, &victims);
    alerts_check(c);
    if (status->leader == NULL) return;
    survival_try(c, &c->hosts[status->leader->id - 1]);
    changes_try(c, &c->hosts[status->leader->id - 1]);
}
