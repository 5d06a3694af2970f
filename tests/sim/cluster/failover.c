/* SPDX-License-Identifier: Apache-2.0
 * One seed of mode l. It asks the leader about each stack at random moments. If the alarm of a stack is off, it cuts
 * the power of each machine in turn, in a forked copy of the run. */
#include "failover.h"

#include <string.h>

#include "base/check.h"
#include "base/reason_codes.h"
#include "conclave/catalog.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/reader/question.h"

#define POLL_MS     2000u
#define MARGIN_MS   20000u  /* for an election, an eviction with its grace period, and the start of the copies */
#define STEADY_MS   3000u   /* for which a stack must serve before it counts as recovered */
#define ALERT_MS    20000u  /* the delay of an alert, and its delivery */
#define EXPECTED_MS 100000u /* the longest deployment, first sync or image pull of a seed */
#define ROUNDS      2

typedef Conclave__Catalog__Service ServiceRow;

/* ---- tasks ---- */

void failover_launch_note(struct machine *m, const struct launch_task *launched) {
    struct failover_run *run = m->h->c->failover;
    const Mesos__V1__ContainerInfo *container = launched->info != NULL ? launched->info->container : NULL;
    CHECK(run->launch_count < FAILOVER_LAUNCHES);
    struct launched_task *task = &run->launches[run->launch_count++];
    *task = (struct launched_task){.machine = m, .image = NO_IMAGE};
    snprintf(task->id, sizeof task->id, "%s", launched->key.task_id);
    if (container != NULL && container->docker != NULL)
        task->image = failover_image_number(container->docker->image);
    else if (container != NULL && container->mesos != NULL && container->mesos->image != NULL)
        task->image = failover_image_number(container->mesos->image->docker->name);
    for (size_t i = 0; i < launched->volume_n; i++) {
        const Conclave__Link__VolumeUse *use = launched->volumes[i];
        if (use->replicated)
            snprintf(task->replicated, sizeof task->replicated, "%s", use->name);
        else
            failover_volume_use(m, launched->role, use);
    }
}

static bool volume_allows(const struct launched_task *task) {
    return *task->replicated == '\0' || failover_volume_serves(task->machine, task->replicated);
}

enum start_verdict failover_task_start(struct machine *m, const char *task_id) {
    struct failover_run *run = m->h->c->failover;
    struct launched_task *task = run->launches + run->launch_count;
    do
        CHECK(task-- > run->launches);
    while (task->machine != m || strcmp(task->id, task_id) != 0);
    if (cluster_ms(m->h->c) < disk_of(m)->starts_ms) return START_LATER;
    enum start_verdict verdict = failover_image_prepare(m, task);
    return verdict == START_NOW && !volume_allows(task) ? START_LATER : verdict;
}

/* Judges by the processes on the machines, whatever the masters believe. */
static bool service_serves(const struct cluster *c, const char *name) {
    const struct failover_run *run = c->failover;
    for (const struct launched_task *t = run->launches; t < run->launches + run->launch_count; t++)
        if (strncmp(t->id, name, strlen(name)) == 0 && tasks_running_named(t->machine, t->id) > 0 && volume_allows(t))
            return true;
    return false;
}

/* ---- the alarm ---- */

__typeof__(question_is_short) __real_question_is_short, __wrap_question_is_short;

/* The reader's thread is not simulated. It runs the same code on a copy of the state. */
bool __wrap_question_is_short(const struct question *q, const struct state *state) {
    return shim_host->c->failover != NULL || __real_question_is_short(q, state);
}

enum alarm_state { ALARM_OFF, ALARM_EXPECTED, ALARM_OTHER_PROBLEM, ALARM_AT_RISK };

struct survey {
    enum alarm_state of_stack[FAILOVER_STACKS];
    bool alerted[FAILOVER_STACKS];
    bool unsent[FAILOVER_STACKS][STACK_SERVICES]; /* at risk, without an alert */
};

static bool reason_is(const ServiceRow *row, const char *code) {
    return row->reason_code != NULL && strcmp(row->reason_code, code) == 0;
}

static enum alarm_state alarm_of(const ServiceRow *row) {
    if (row->trouble) return reason_is(row, SERVICE_REASON_FAILOVER_AT_RISK) ? ALARM_AT_RISK : ALARM_OTHER_PROBLEM;
    bool is_protected = strcmp(row->status, "running") == 0 && !reason_is(row, SERVICE_REASON_FAILOVER_NOT_READY);
    return is_protected ? ALARM_OFF : ALARM_EXPECTED;
}

/* Returns false if no leader answers. */
static bool survey_take(struct cluster *c, struct survey *ret) {
    struct host *leader = nemesis_leader(c);
    const Conclave__Catalog__Services *view =
        leader == NULL ? NULL : operator_get(leader, "services", &conclave__catalog__services__descriptor);
    *ret = (struct survey){0};
    for (unsigned k = 0; view != NULL && k < c->failover->stack_count; k++) {
        const struct promised_stack *stack = &c->failover->stacks[k];
        unsigned rows = 0;
        for (size_t i = 0; i < view->n_services; i++) {
            const ServiceRow *row = view->services[i];
            if (strcmp(row->role, stack->name) != 0) continue;
            rows++;
            if (alarm_of(row) > ret->of_stack[k]) ret->of_stack[k] = alarm_of(row);
            bool alerted = webhook_alert(c, "service", row->name) != NULL;
            ret->alerted[k] |= alerted;
            ret->unsent[k][row->name[strlen(stack->name)] - '0'] = alarm_of(row) == ALARM_AT_RISK && !alerted;
        }
        if (rows != stack->count) cluster_red(c, "health-setup", "a service of %s was rejected", stack->name);
    }
    return view != NULL;
}

/* Returns for how long the condition has held. */
static uint64_t duration_track(const struct cluster *c, uint64_t *since_ms, bool holds) {
    if (!holds || *since_ms == 0) *since_ms = holds ? cluster_ms(c) : 0;
    return holds ? cluster_ms(c) - *since_ms : 0;
}

/* Returns whether the alarms of all stacks are off. */
static bool alarms_check(struct cluster *c) {
    struct survey survey;
    bool answered = survey_take(c, &survey), all_off = answered;
    for (unsigned k = 0; k < c->failover->stack_count; k++) {
        struct promised_stack *stack = &c->failover->stacks[k];
        enum alarm_state alarm = survey.of_stack[k];
        all_off &= alarm == ALARM_OFF;
        for (unsigned i = 0; i < stack->count; i++)
            if (duration_track(c, &stack->services[i].unsent_since_ms, survey.unsent[k][i]) > ALERT_MS)
                cluster_red(c, "risk-unsent", "%s is at risk, but has no alert", stack->services[i].name);
        if (duration_track(c, &stack->unprotected_since_ms, alarm == ALARM_EXPECTED) > EXPECTED_MS)
            cluster_red(c, "risk-hidden", "%s stays unprotected, but has no problem", stack->name);
        if (c->failover->sound && !c->struck[STRIKE_POWER_OFF] && survey.alerted[k])
            cluster_red(c, "risk-invented", "nothing has failed, but %s has an alert", stack->name);
    }
    return all_off;
}

static void watch_for(struct cluster *c, uint64_t ms) {
    for (uint64_t end_ms = cluster_ms(c) + ms; !c->red && cluster_ms(c) < end_ms;) {
        uint64_t left_ms = end_ms - cluster_ms(c);
        cluster_run(c, left_ms < POLL_MS ? left_ms : POLL_MS);
        (void)alarms_check(c);
    }
}

static void protection_await(struct cluster *c) {
    for (uint64_t end_ms = cluster_ms(c) + EXPECTED_MS; !c->red && !alarms_check(c); cluster_run(c, POLL_MS))
        if (cluster_ms(c) > end_ms) cluster_red(c, "risk-invented", "a sound stack does not become protected");
}

/* Ends when each stack is protected or has a problem, or else with risk-hidden. */
static void verdicts_await(struct cluster *c) {
    for (unsigned k = 0; k < c->failover->stack_count; k++)
        while (!c->red && c->failover->stacks[k].unprotected_since_ms != 0)
            watch_for(c, POLL_MS);
}

/* ---- the promise ---- */

struct promise {
    struct survey survey;
    const Conclave__Catalog__Survival *survival;
    struct machine *victim;
};

static void power_cut(struct machine *m) {
    cluster_say(m->h->c, m->h, "LOSES POWER");
    health_power_off(m->h);
    if (failover_master_beside(m) != NULL) health_power_off(failover_master_beside(m));
}

static bool is_promised(const struct failover_run *run, const struct survey *survey, const char *service) {
    for (unsigned k = 0; service != NULL && k < run->stack_count; k++)
        if (strncmp(service, run->stacks[k].name, strlen(run->stacks[k].name)) == 0)
            return survey->of_stack[k] == ALARM_OFF;
    return false;
}

static uint64_t predicted_ms(const struct cluster *c, const struct promise *p) {
    uint64_t longest = 0;
    for (size_t i = 0; i < p->survival->n_machines; i++) {
        const Conclave__Catalog__MachineLoss *loss = p->survival->machines[i];
        if (loss->agent_id == NULL || strcmp(loss->agent_id, work_agent_id(p->victim->work)) != 0) continue;
        for (size_t k = 0; k < loss->n_outages; k++) {
            const Conclave__Catalog__Outage *outage = loss->outages[k];
            if (is_promised(c->failover, &p->survey, outage->service) && outage->ms > longest) longest = outage->ms;
        }
    }
    return longest;
}

static const char *down_service(const struct cluster *c, const struct survey *survey) {
    for (unsigned k = 0; k < c->failover->stack_count; k++) {
        const struct promised_stack *stack = &c->failover->stacks[k];
        for (unsigned i = 0; survey->of_stack[k] == ALARM_OFF && i < stack->count; i++)
            if (!service_serves(c, stack->services[i].name)) return stack->services[i].name;
    }
    return NULL;
}

static void machine_kill_try(struct cluster *c, const void *claim) {
    const struct promise *p = claim;
    const uint64_t cut_ms = cluster_ms(c), allowed_ms = predicted_ms(c, p) + MARGIN_MS;
    struct survey afterwards;
    if (c->cfg.seed % 2 == 0) {
        c->failover->registry_down = c->struck[STRIKE_REGISTRY_DOWN] = true;
        failover_images_collect(c);
    }
    c->struck[STRIKE_LEADER_LOST] |= failover_master_beside(p->victim) == nemesis_leader(c);
    power_cut(p->victim);
    for (uint64_t down_ms = cut_ms; !c->red && cluster_ms(c) < down_ms + STEADY_MS; cluster_run(c, HEALTH_STEP_MS)) {
        const char *down = down_service(c, &p->survey);
        if (down == NULL) continue;
        c->struck[STRIKE_FAILED_OVER] = true;
        down_ms = cluster_ms(c);
        if (down_ms <= cut_ms + allowed_ms) continue;
        (void)survey_take(c, &afterwards); /* puts the reasons into the trace */
        cluster_red(c, "promise-broken", "the alarm was off, but %s is down %u s after %s lost power", down,
                    (unsigned)(allowed_ms / 1000), p->victim->h->name);
    }
}

static void promise_try(struct cluster *c) {
    struct promise p = {0};
    bool any_off = false;
    if (nemesis_leader(c) != NULL)
        p.survival = operator_get(nemesis_leader(c), "survival", &conclave__catalog__survival__descriptor);
    if (p.survival == NULL || !survey_take(c, &p.survey)) return;
    for (unsigned k = 0; k < c->failover->stack_count; k++) {
        any_off |= p.survey.of_stack[k] == ALARM_OFF;
        c->struck[STRIKE_ALARM_ON] |= p.survey.of_stack[k] == ALARM_AT_RISK;
        c->struck[STRIKE_NOT_READY] |= p.survey.of_stack[k] == ALARM_EXPECTED;
    }
    c->struck[STRIKE_ALARM_OFF] |= any_off;
    for (unsigned i = 0; any_off && i < c->world->machine_count; i++) {
        p.victim = &c->world->machines[i];
        health_trial_run(c, machine_kill_try, &p);
    }
}

/* ---- the course of a seed ---- */

/* The next round then begins with the placement that a failover has left behind. */
static void power_cycle(struct cluster *c) {
    struct machine *m = &c->world->machines[nemesis_pick(c, 0, c->world->machine_count - 1)];
    c->struck[STRIKE_POWER_OFF] = true;
    power_cut(m);
    watch_for(c, nemesis_pick(c, 15000, 30000));
    if (nemesis_one_in(c, 3)) promise_try(c);
    health_power_on(m->h);
    if (failover_master_beside(m) != NULL) health_power_on(failover_master_beside(m));
}

static void round_run(struct cluster *c) {
    struct failover_run *run = c->failover;
    watch_for(c, nemesis_pick(c, 1000, 6000));
    if (!run->sound && nemesis_one_in(c, 8)) run->registry_down = c->struck[STRIKE_REGISTRY_DOWN] = true;
    if (nemesis_one_in(c, 3))
        watch_for(c, nemesis_pick(c, 0, 5000));
    else
        watch_for(c, nemesis_pick(c, 10000, 35000));
    if (run->sound) protection_await(c);
    promise_try(c);
    run->registry_down = false;
}

void failover_seed(struct cluster *c) {
    static struct health_run health; /* each seed has its own process */
    static struct failover_run run;
    c->health = &health;
    c->failover = &run;
    c->snapshot_bytes = 1u << 30;
    arena_init(&health.answers, 256u << 20);
    run.sound = nemesis_one_in(c, 8);
    run.colocated = !nemesis_one_in(c, 3);
    if (!health_machines_start(c)) return;
    cluster_run(c, 1000);
    failover_workload_deploy(c);
    for (unsigned round = 0; round < ROUNDS && !c->red; round++) {
        if (round > 0) failover_workload_change(c);
        if (round > 0 && nemesis_one_in(c, 3)) power_cycle(c);
        round_run(c);
    }
    verdicts_await(c);
    c->healed_ms = cluster_ms(c);
}
