/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/drills/survey.h"

#include "scheduler/node/drill_target.h"
#include "scheduler/reader/drills/plan.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/prometheus.h"
#include "wire/protobuf.h"

#define IGNORED_MAX 500 /* further services with a problem block the drill, because its record is bounded */

static char *agents_obstacle(const struct view *view, struct arena *arena) {
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (agent_given_up(a) || a->down || (a->ephemeral && a->status != AGENT_ACTIVE)) continue;
        if (a->status != AGENT_ACTIVE || a->silent || view_agent_silent(view, a->number))
            return builder_text(arena, "agent %s is not responding", a->hostname);
    }
    return NULL;
}

static char *volume_work_obstacle(const struct state *state, struct arena *arena) {
    if (active_volume_job_after(state, NULL)) return builder_text(arena, "a volume snapshot or restore is running");
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (v->phase == VOLUME_MOVING) return builder_text(arena, "volume %s is being moved", v->name);
        if (!volume_replicated(v) || v->phase != VOLUME_KEPT) continue;
        if (v->unconfirmed || v->waits || v->stage != STAGE_READY || !volume_secondary_is_current(v))
            return builder_text(arena, "volume %s is not in sync (%s)", v->name, replication_state_name(v));
    }
    return NULL;
}

static char *service_obstacle(const struct diagnosis *d, struct arena *arena) {
    const struct service *s = d->service;
    if (d->health.trouble && d->reason.len)
        return builder_text(arena, "%s has a problem: %.*s", s->name, (int)d->reason.len, (const char *)d->reason.data);
    if (d->health.trouble) return builder_text(arena, "%s is %s", s->name, d->status);
    if (s->job || s->stopped) return NULL;
    if (s->phase != SERVICE_STEADY || s->replacing) return builder_text(arena, "%s is being updated or moved", s->name);
    if (service_is_in_transition(&d->facts) || d->health.severity > SEVERITY_WARNING)
        return builder_text(arena, "%s is %s", s->name, d->status);
    return NULL;
}

/* A copy in a crash loop is ready now and then, and the service is then not in trouble. */
static bool is_broken(const struct diagnosis *d) {
    return d->health.trouble || d->facts.failing || d->facts.unstable;
}

/* A service that is already broken must not let one team block everyone's drills. A new plan lists such services, and
 * the surveys of the running drill skip the same ones. */
static bool service_ignore(const struct diagnosis *d, const DrillReport *running, struct arena *arena,
                           DrillReport *plan) {
    if (running) return drill_plan_ignores(running, d->service->name);
    if (!plan || !is_broken(d) || plan->n_ignored_services == IGNORED_MAX) return false;
    FIELD_APPEND(arena, plan, ignored_services, d->service->name);
    return true;
}

static void services_survey(const struct view *view, const DrillReport *running, struct arena *arena,
                            Conclave__Drill__Survey *ret) {
    int64_t budget = DIAGNOSIS_BUDGET;
    for (const struct service *s = NULL; (s = state_service_next(view->state, s ? s->number : 0));) {
        struct diagnosis d;
        if (state_version(view->state, s->version)->parsed->one_off) continue;
        diagnose(view, s, &budget, &d);
        if (!service_ignore(&d, running, arena, ret->plan)) {
            if (!ret->obstacle) ret->obstacle = service_obstacle(&d, arena);
            if (d.facts.failover_pending) ret->unprotected = s->name;
        }
        diagnosis_done(&d);
    }
}

/* ---- batches ---- */

static bool is_in_target(const Conclave__Drill__Survey *survey, uint32_t agent) {
    for (size_t i = 0; i < survey->n_agents; i++)
        if (survey->agents[i] == agent) return true;
    return false;
}

static bool runs_in_target(const struct state *state, const struct batch *batch,
                           const Conclave__Drill__Survey *survey) {
    for (uint64_t number = 0; (number = bits_next(&batch->tasks, number));)
        if (is_in_target(survey, state_task(state, number)->agent)) return true;
    return false;
}

static void unrepeatable_list(const struct state *state, struct arena *arena, Conclave__Drill__Survey *ret) {
    ret->unrepeatable = builder_alloc(arena, DRILL_CHECKS_MAX * sizeof *ret->unrepeatable);
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        if (b->parsed->no_requeue && ret->n_unrepeatable < DRILL_CHECKS_MAX && runs_in_target(state, b, ret))
            ret->unrepeatable[ret->n_unrepeatable++] = b->number;
}

/* The notes of a batch outlive the records of its tasks. */
static uint64_t lost_for_good_count(const struct state *state, const struct drill *drill, const DrillReport *plan) {
    uint64_t count = 0;
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        for (const struct batch_note *n = NULL; b->parsed->no_requeue && (n = batch_note_after(state, b, n));)
            count += n->cause == CAUSE_NODE_FAILED && n->wall_ms >= drill->created_wall_ms &&
                     drill_plan_has_machine(plan, n->machine);
    return count;
}

/* ---- tasks ---- */

static void copy_count(const struct state *state, const struct drill *drill, const struct task *task,
                       Conclave__DrillApi__Tasks *ret) {
    const struct slot *slot = state_slot_of_task(state, task->number);
    bool is_current = slot && (slot->task == task->number || slot->old_task == task->number);
    if (is_current || task->state == TASK_FINISHED || (slot && state_service(state, slot->service)->job)) return;
    if (drill_cuts_agent(drill, task->agent))
        ret->replaced++;
    else
        ret->restarted++;
    ret->doubled += task->holds;
}

static void framework_task_count(const struct state *state, const struct drill *drill, const struct task *task,
                                 Conclave__DrillApi__Tasks *ret) {
    if (task->state != TASK_LOST && task->state != TASK_GONE && task->state != TASK_DROPPED) return;
    ret->lost++;
    ret->lost_as_predicted += drill_cuts_agent(drill, task->agent) && drill_loses_tasks(state, drill->duration_ms);
    ret->doubled += task->holds;
}

static void tasks_count(const struct state *state, const struct drill *drill, const DrillReport *plan,
                        Conclave__DrillApi__Tasks *ret) {
    ret->lost = ret->lost_for_good = plan ? lost_for_good_count(state, drill, plan) : 0;
    ret->has_lost_for_good = ret->lost_for_good > 0;
    for (const struct task *t = NULL;
         (t = state_task_next(state, t ? t->number : 0)) && t->number < drill->first_task;) {
        const struct framework *f = state_framework(state, t->framework);
        if (!f || f->of_batches || t->is_executor || t->changed_wall_ms < drill->created_wall_ms) continue;
        if (f->status == FRAMEWORK_INNER)
            copy_count(state, drill, t, ret);
        else
            framework_task_count(state, drill, t, ret);
    }
}

void drill_survey_write(struct json_writer *w, const struct question *q, const struct view *view) {
    Conclave__Drill__Survey survey = CONCLAVE__DRILL__SURVEY__INIT;
    Conclave__DrillApi__Tasks tasks = CONCLAVE__DRILL_API__TASKS__INIT;
    const struct drill *active = state_drill_active(view->state);
    struct arena arena;
    arena_init(&arena, DRILL_ARENA_BYTES);
    survey.obstacle = agents_obstacle(view, &arena);
    if (!survey.obstacle) survey.obstacle = volume_work_obstacle(view->state, &arena);
    if (q->drill_kind && !drill_plan_make(q, view, &arena, &survey)) view_fail(w);
    const DrillReport *running = active ? drill_plan_parse(active, &arena) : NULL;
    services_survey(view, running, &arena, &survey);
    if (survey.plan) unrepeatable_list(view->state, &arena, &survey);
    if (active) tasks_count(view->state, active, running, &tasks);
    survey.tasks = &tasks;
    (void)protobuf_print(&survey.base, w->out);
    arena_done(&arena);
}

void drill_metrics_write(struct json_writer *w, const struct view *view) {
    const struct drill *last = state_drill_latest(view->state);
    if (!caller_may(view->caller, RIGHT_VIEW)) return;
    while (last && last->result != DRILL_PASSED && last->result != DRILL_FAILED)
        last = state_drill(view->state, last->number - 1);
    prometheus_put(w->out, "conclave_drill_active", "gauge", "1 while a drill is running",
                   state_drill_active(view->state) != NULL);
    prometheus_put(w->out, "conclave_drill_failed", "gauge", "1 if the last completed drill has failed",
                   last && last->result == DRILL_FAILED);
    prometheus_put(w->out, "conclave_drill_completed_timestamp_seconds", "gauge",
                   "when the last drill passed or failed, or 0", last ? (double)last->finished_wall_ms / 1e3 : 0);
}
