/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/drills.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/drill_frames.h"
#include "scheduler/drills/admission.h"
#include "scheduler/drills/injector.h"
#include "scheduler/drills/observer.h"
#include "scheduler/drills/report.h"
#include "scheduler/node/drill_quorum.h"
#include "scheduler/node/members.h"
#include "scheduler/reader/reader.h"
#include "wire/protobuf.h"

#define PREPARE_MIN_MS 1000 /* so that every master is observing before the fault is scheduled */
#define PREPARE_MAX_MS 15000
#define CLOCK_ERROR_MS 200  /* between the masters' measurements of the elapsed time */
#define CHECKPOINT_MS  2000 /* the shortest time between two checkpoints */
#define SURVEY_MS      500
#define STEADY_MS      3000  /* for which the cluster must stay healthy */
#define PROTECTION_MS  15000 /* the same while x-failover is not ready again, which it may never be */

struct drill_run {   /* what the leader keeps about one drill in one term */
    uint64_t number; /* 0: there is no run */
    struct arena arena;
    DrillProgress *progress;
    struct injector injector;
    Conclave__DrillApi__Tasks tasks;
    char waiting_for[DRILL_TEXT_MAX + 1];
    bool measures_election;
    struct reader_request *survey;
    uint64_t begun_ms, checkpoint_ms, survey_ms;
    int64_t healthy_since_ms; /* 0: the cluster is not healthy */
    bool timed_out;
};

struct drills {
    struct drill_host host;
    struct leader *lead;
    struct observer observer;
    struct drill_run run;
    bool proposing, proposes_start;
};

/* Returns the drill of the run, or NULL if that has ended. */
static const struct drill *run_drill(const struct drills *d) {
    const struct drill *drill = state_drill_active(d->lead->state);
    return d->lead->current && drill && drill->number == d->run.number ? drill : NULL;
}

static uint64_t at_least_zero(int64_t ms) {
    return ms > 0 ? (uint64_t)ms : 0;
}

/* ---- steps ---- */

static void on_step_applied(void *ctx, int status, const struct outcome *outcome) {
    struct drills *d = ctx;
    const struct drill *drill = run_drill(d);
    d->proposing = false;
    if (status || outcome->code != OUTCOME_OK || !drill || !d->proposes_start) return;
    observer_tick(&d->observer);
    injector_start(&d->run.injector, drill);
}

static void step_propose(struct drills *d, const struct drill *drill, enum drill_phase phase) {
    Conclave__Log__DrillStep step = CONCLAVE__LOG__DRILL_STEP__INIT;
    struct arena arena;
    arena_init(&arena, DRILL_ARENA_BYTES);
    step.drill = drill->number;
    step.phase = phase;
    step.progress = builder_pack(&arena, &d->run.progress->base);
    if (phase == DRILL_FINISHED)
        FIELD_SET(&step, result, drill_judge(d->lead->state, drill, d->run.progress, &arena, &step.summary));
    d->proposes_start = drill->phase == DRILL_PREPARING && phase == DRILL_STARTING;
    d->proposing = leader_propose(d->lead, NULL, COMMAND_OF(drill_step, &step), on_step_applied, d) == 0;
    d->run.checkpoint_ms = clock_mono_ms() + CHECKPOINT_MS;
    arena_done(&arena);
}

/* Packs the progress without the measurements that advance by themselves. Of each check, it keeps only whether it is
 * down and how long its ended outages were. */
static ProtobufCBinaryData milestones_pack(const DrillProgress *progress, struct arena *arena) {
    const Observation *seen = progress->observation;
    Observation outages = CONCLAVE__DRILL__OBSERVATION__INIT;
    DrillProgress milestones = *progress;
    milestones.observation = &outages;
    for (size_t i = 0; seen && i < seen->n_checks; i++) {
        Availability *a = builder_message(arena, &conclave__drill__availability__descriptor);
        a->total_ms = seen->checks[i]->total_ms;
        if (availability_is_down(seen->checks[i], seen->elapsed_ms)) a->from_ms = 1;
        FIELD_APPEND(arena, &outages, checks, a);
    }
    return builder_pack(arena, &milestones.base);
}

/* The masters send each other their observations, so the log needs only what a new leader could not find out again. */
static bool checkpoint_is_due(struct drill_run *run, const struct drill *drill) {
    struct arena arena;
    if (clock_mono_ms() < run->checkpoint_ms) return false;
    run->checkpoint_ms = clock_mono_ms() + CHECKPOINT_MS;
    arena_init(&arena, DRILL_ARENA_BYTES);
    const ProtobufCBinaryData logged = milestones_pack(drill_progress_load(drill, &arena), &arena);
    const ProtobufCBinaryData now = milestones_pack(run->progress, &arena);
    const bool differs = logged.len != now.len || memcmp(logged.data, now.data, now.len) != 0;
    arena_done(&arena);
    return differs;
}

/* ---- before the fault ---- */

static const char *silent_url(const struct observer *o) {
    for (size_t i = 0; i < o->plan->n_checks; i++) {
        const DrillCheck *check = o->plan->checks[i];
        if (check->probe_url && !check->service && !o->observation.checks[i]->probed) return check->name;
    }
    return NULL;
}

static enum drill_phase prepare(struct drills *d, const struct drill *drill) {
    struct drill_run *run = &d->run;
    const char *awaited = injector_awaited(&run->injector, drill, CONCLAVE__DRILL__STATUS__STATE__READY);
    if (run->progress->error) return DRILL_FINISHED;
    if (!awaited) awaited = silent_url(&d->observer);
    bool is_changing = members_changing(d->host.parts->members);
    if (clock_mono_ms() - run->begun_ms < (awaited || is_changing ? PREPARE_MAX_MS : PREPARE_MIN_MS))
        return DRILL_PREPARING;
    if (awaited)
        run->progress->error = builder_text(&run->arena, "%s did not respond, so the fault was not started", awaited);
    else if (is_changing || !drill_keeps_quorum(d->lead, d->observer.plan, NULL))
        run->progress->error = builder_text(
            &run->arena, "a master failed or the voters changed before the fault; see conclave members ls");
    else
        run->progress->error = drill_masters_obstacle(&d->host, &run->arena);
    return run->progress->error ? DRILL_FINISHED : DRILL_STARTING;
}

/* ---- the election ---- */

static void election_begin(struct drills *d, const struct drill *drill) {
    DrillProgress *p = d->run.progress;
    int64_t write_ms = observer_elapsed_ms(&d->observer) - (int64_t)leader_current_for_ms(d->lead);
    if (d->lead->term == drill->term || p->election || p->error) return;
    if (write_ms < -CLOCK_ERROR_MS) {
        if (drill->kind == DRILL_LEADER || drill->phase == DRILL_PREPARING)
            p->error = builder_text(&d->run.arena, "the leader changed before the fault; try again");
        return;
    }
    if (!d->observer.plan->election) return;
    p->election = builder_alloc(&d->run.arena, sizeof *p->election);
    *p->election = *d->observer.plan->election;
    FIELD_SET(p->election, leader, d->lead->leader_id);
    FIELD_SET(p->election, elected_ms, at_least_zero(write_ms - d->lead->first_commit_ms));
    FIELD_SET(p->election, first_write_ms, at_least_zero(write_ms));
    if (drill->kind == DRILL_LEADER) FIELD_SET(p, injected, true);
    d->run.measures_election = true;
}

static bool others_are_connected(const struct drills *d, const struct drill *drill) {
    const struct agents *agents = d->host.parts->agents;
    struct state_counts counts;
    uint32_t accounted = agents_here_count(agents);
    state_counts(d->lead->state, &counts);
    for (size_t i = 0; i < drill_agent_count(drill); i++) {
        const struct agent *agent = state_agent(d->lead->state, drill_agent(drill, i));
        accounted += agent && agent->status == AGENT_ACTIVE && !agents_here(agents, agent->number);
    }
    return accounted >= counts.agents_active;
}

static void election_follow(struct drills *d, const struct drill *drill) {
    Conclave__DrillApi__Election *e = d->run.progress->election;
    int64_t offer_ms = offers_first_ms(d->host.parts->offers);
    if (!e) return;
    if (d->run.measures_election && offer_ms >= 0) FIELD_SET(e, first_offer_ms, e->first_write_ms + (uint64_t)offer_ms);
    if (!e->has_agents_ms && others_are_connected(d, drill))
        FIELD_SET(e, agents_ms, at_least_zero(observer_elapsed_ms(&d->observer)));
}

/* ---- the recovery ---- */

static bool target_is_back(const struct drills *d, const struct drill *drill) {
    struct replica_status r;
    replica_status(d->lead->replica, &r);
    for (const struct master_health *m = r.health.masters; m < r.health.masters + r.health.count; m++)
        if (drill_plan_has_master(d->observer.plan, m->id) && !m->works && m->fault != MASTER_FAULT_RECOVERING)
            return false;
    for (size_t i = 0; i < drill_agent_count(drill); i++)
        if (!agents_here(d->host.parts->agents, drill_agent(drill, i))) return false;
    return true;
}

static const char *recovery_obstacle(const struct drills *d, const Conclave__Drill__Survey *survey,
                                     struct arena *arena) {
    const char *down = observer_down_check(&d->observer);
    if (!survey) return "the leader is too busy to check the cluster";
    if (survey->obstacle) return survey->obstacle;
    if (d->run.tasks.doubled) return "a replaced task is still running";
    if (!d->run.progress->injected) return "the target has not confirmed the fault";
    if (down) return builder_text(arena, "%s is down", down);
    return drill_masters_obstacle(&d->host, arena);
}

static void survey_take(struct drills *d, const struct drill *drill, const Conclave__Drill__Survey *survey,
                        struct arena *arena) {
    struct drill_run *run = &d->run;
    const int64_t now_ms = observer_elapsed_ms(&d->observer);
    if (survey) {
        run->tasks = *survey->tasks;
        run->progress->tasks = &run->tasks;
    }
    const char *obstacle = recovery_obstacle(d, survey, arena);
    run->progress->waiting_for = obstacle ? run->waiting_for : NULL;
    if (obstacle) {
        (void)snprintf(run->waiting_for, sizeof run->waiting_for, "%s", obstacle);
        run->healthy_since_ms = 0;
        run->timed_out =
            leader_cluster_ms(d->lead) >= drill->fault_ms + drill->duration_ms + d->observer.plan->recovery_ms;
    } else if (!run->healthy_since_ms) {
        run->healthy_since_ms = now_ms;
    } else if (now_ms - run->healthy_since_ms >= (survey->unprotected ? PROTECTION_MS : STEADY_MS)) {
        FIELD_SET(run->progress, recovered_ms, at_least_zero(run->healthy_since_ms));
    }
}

static void on_survey(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct drills *d = ctx;
    const struct drill *drill = run_drill(d);
    struct arena arena;
    (void)why; /* the next survey tries again */
    d->run.survey = NULL;
    d->run.survey_ms = clock_mono_ms() + SURVEY_MS;
    arena_init(&arena, DRILL_ARENA_BYTES);
    const Conclave__Drill__Survey *survey =
        rc ? NULL : protobuf_load(&conclave__drill__survey__descriptor, answer->data, answer->len, &arena);
    if (drill) survey_take(d, drill, survey, &arena);
    if (rc == 0) reader_answer_release(answer);
    arena_done(&arena);
}

static enum drill_phase recover(struct drills *d, const struct drill *drill) {
    struct drill_run *run = &d->run;
    DrillProgress *p = run->progress;
    if (!p->has_returned_ms && target_is_back(d, drill))
        FIELD_SET(p, returned_ms, at_least_zero(observer_elapsed_ms(&d->observer)));
    if (p->error || p->has_recovered_ms || run->timed_out)
        return leader_cluster_ms(d->lead) >= drill->fault_ms + drill->duration_ms ? DRILL_FINISHED : DRILL_RECOVERING;
    if (!run->survey && clock_mono_ms() >= run->survey_ms)
        run->survey = reader_ask(d->host.parts->reader,
                                 &(struct question){.kind = QUESTION_DRILL, .encoding = ENCODING_JSON}, on_survey, d);
    return DRILL_RECOVERING;
}

/* ---- the run ---- */

static enum drill_phase phase_next(struct drills *d, const struct drill *drill) {
    int64_t now_ms = observer_elapsed_ms(&d->observer);
    switch (drill->phase) {
    case DRILL_PREPARING:
        return prepare(d, drill);
    case DRILL_STARTING:
        return now_ms >= CLOCK_ERROR_MS ? DRILL_FAULT : DRILL_STARTING;
    case DRILL_FAULT:
        return now_ms >= (int64_t)drill->duration_ms ? DRILL_RECOVERING : DRILL_FAULT;
    default:
        return recover(d, drill);
    }
}

static void run_begin(struct drills *d, const struct drill *drill) {
    struct drill_run *run = &d->run;
    *run = (struct drill_run){.number = drill->number, .begun_ms = clock_mono_ms()};
    arena_init(&run->arena, DRILL_ARENA_BYTES);
    run->progress = drill_progress_load(drill, &run->arena);
    run->progress->observation = &d->observer.observation;
    injector_init(&run->injector, &d->host, drill, &run->arena);
    election_begin(d, drill);
}

static void run_end(struct drill_run *run) {
    if (!run->number) return;
    if (run->survey) reader_forget(run->survey);
    injector_done(&run->injector);
    arena_done(&run->arena);
    run->number = 0;
}

static void injection_follow(struct drill_run *run, const struct drill *drill) {
    if (!run->progress->error) run->progress->error = run->injector.error;
    if (drill->kind == DRILL_LEADER || run->progress->injected) return;
    injector_tick(&run->injector, drill);
    if (injector_awaited(&run->injector, drill, CONCLAVE__DRILL__STATUS__STATE__INJECTED)) return;
    FIELD_SET(run->progress, injected, true);
    run->checkpoint_ms = 0;
}

void drills_tick(struct drills *d) {
    const struct drill *drill = state_drill_active(d->lead->state);
    if (!run_drill(d)) run_end(&d->run);
    observer_tick(&d->observer);
    if (!drill || !d->lead->current || !d->observer.plan) return;
    if (!d->run.number) run_begin(d, drill);
    injection_follow(&d->run, drill);
    election_follow(d, drill);
    if (d->proposing) return;
    enum drill_phase next = phase_next(d, drill);
    if (next != drill->phase || (next != DRILL_PREPARING && checkpoint_is_due(&d->run, drill)))
        step_propose(d, drill, next);
}

static void on_status(void *ctx, uint32_t agent, const Conclave__Drill__Status *status) {
    struct drills *d = ctx;
    const struct drill *drill = run_drill(d);
    if (drill) injector_status_take(&d->run.injector, drill, agent, status);
}

bool drills_note_take(struct drills *d, const uint8_t *data, size_t len) {
    return observer_note_take(&d->observer, data, len);
}

void drills_term_ended(struct drills *d) {
    run_end(&d->run);
}

const struct drill_host *drills_host(const struct drills *d) {
    return &d->host;
}

struct drills *drills_new(struct drill_host host) {
    struct drills *d = calloc(1, sizeof *d);
    CHECK(d);
    d->host = host;
    d->lead = d->observer.lead = host.parts->lead;
    agents_on_drill_status(host.parts->agents, on_status, d);
    return d;
}

void drills_free(struct drills *d) {
    if (!d) return;
    observer_done(&d->observer);
    free(d);
}
