/* SPDX-License-Identifier: Apache-2.0
 * A slot follows its copies. Apply acknowledges their updates itself, which saves an entry of the log for each. */
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/local_restarts.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/shutdown.h"
#include "scheduler/state/silence.h"
#include "wire/health_check.h"
#include "wire/protobuf.h"

#define STATUS_ARENA  (1u << 20)
#define CALM_CHECK_MS 5000 /* the longest that calm_begin allows for one check */

/* ---- phases ---- */

struct service *service_revise(struct apply *a, uint64_t number) {
    struct service *service = service_change(a->state, number);
    service->revision++;
    service->changed_wall_ms = a->wall_ms;
    return service;
}

void service_phase_set(struct apply *a, struct service *service, enum service_phase phase) {
    service->phase = phase;
    service->proven = phase == SERVICE_STEADY || phase == SERVICE_ROLLING_BACK;
    if (service->proven) service->previous = 0;
    if (phase == SERVICE_STEADY) service->former_count = 0;
    if (!service->job) service->progress_ms = 0;
    service->changed_wall_ms = a->wall_ms;
}

/* The planner scales a global service to its machines. The count never grows here, because no quota is checked. */
void service_version_set(const struct state *state, struct service *service, uint64_t number) {
    const struct version *from = state_version(state, service->version);
    service->version = number;
    if (!from || state_config(state)->level < FORMER_COUNT_LEVEL) return;
    if (state_version(state, number)->parsed->global) {
        if (!from->parsed->global) service->former_count = 1 + service->before.count;
    } else if (service->former_count) {
        if (service->count >= service->former_count) service->count = service->former_count - 1;
        service->former_count = 0;
    }
}

void update_fail(struct apply *a, const struct service *service, uint64_t task, const char *why) {
    struct version *version = version_change(a->state, service->version);
    struct service *changed = service_revise(a, service->number);
    text_set(&version->failure, why);
    version->failed_task = task;
    version->failed_revision = changed->revision;
    if (!version->policy.update.pauses) service_version_set(a->state, changed, changed->previous);
    service_phase_set(a, changed, version->policy.update.pauses ? SERVICE_PAUSED : SERVICE_ROLLING_BACK);
}

void update_cancel(struct apply *a, uint64_t number) {
    struct service *service = service_revise(a, number);
    service_version_set(a->state, service, service->previous);
    service_phase_set(a, service, SERVICE_ROLLING_BACK);
}

/* ---- the end ---- */

/* Says how a copy has ended. `killed`: somebody wanted that. */
static enum slot_result end_of(const struct task *task, bool killed) {
    if (task->state == TASK_FINISHED && !killed) return SLOT_FINISHED;
    if (task->state == TASK_LOST || task->state == TASK_DROPPED || task->state == TASK_GONE) return SLOT_LOST;
    return killed ? SLOT_CANCELLED : SLOT_FAILED;
}

/* Whether a copy has exited with 0 after a real run. */
static bool work_done(const struct apply *a, const struct task *task, enum slot_result end) {
    return state_config(a->state)->level >= 2 && end == SLOT_FINISHED && task->started_wall_ms &&
           a->wall_ms >= time_add(task->started_wall_ms, REAL_RUN_MS);
}

/* Decides whether and when the slot launches again. */
static void restart_decide(struct state *state, struct slot *slot, const struct task *task, enum slot_result end) {
    const struct policy *policy = &state_version(state, slot->version)->policy;
    bool job = state_service(state, slot->service)->job;
    bool lost_by_agent = end == SLOT_LOST && task->mesos_reason == MESOS_REASON_NONE && !copy_halts(state, task);
    enum slot_result counted = lost_by_agent ? SLOT_FAILED : end;
    if (slot->stop_ms && !job) return; /* the planner ended it, so the restart policy has no say */
    if (!slot_restarts(state, slot, counted) || (end == SLOT_FINISHED && setup_step_finishes(state, slot, task))) {
        slot->result = end;
        return;
    }
    if (!job && (counted == SLOT_LOST || counted == SLOT_CANCELLED))
        return; /* not its fault: it starts again at once */
    /* An unhealthy copy may have spent its delay alive: cure_due in service_steps.c. */
    uint64_t from_ms = slot->spent_ms ? slot->spent_ms : state->cluster_ms;
    slot->not_before_ms = time_add(from_ms, restart_delay_ms(policy, slot->failures));
    if (slot->failures < UINT32_MAX) slot->failures++;
    if (state_config(state)->level >= RESTARTS_LEVEL) service_change(state, slot->service)->restarts++;
}

static void copy_ended(struct apply *a, struct slot *slot, const struct task *task, bool killed) {
    const struct service *service = state_service(a->state, slot->service);
    const struct version *version = state_version(a->state, slot->version);
    enum slot_result end = end_of(task, (killed && !slot->spent_ms) || slot->stop_ms);
    bool stays_up = version->policy.restart.condition == RESTART_ANY && !setup_step_finishes(a->state, slot, task);
    bool done = stays_up && work_done(a, task, end);
    bool on_trial = service->previous && slot->version == service->version;
    if (done) slot->failures = 0;
    restart_decide(a->state, slot, task, end);
    if (done) slot->failures = 0; /* It is no failure, and ends a row of them. */
    /* A new version may exit only if the service is known to work in that way. */
    slot->rested = done && version->parsed->n_port_names == 0 && (service->cycles || !on_trial);
    if (slot->rested && !service->cycles) service_change(a->state, service->number)->cycles = true;
    slot->task = slot->stop_ms = 0;
    const struct agent *agent = state_agent(a->state, task->agent);
    if (slot->replace_ms && (!agent || agent->status != AGENT_ACTIVE || copy_halts(a->state, task)))
        slot->replace_ms = slot_time(a->state->cluster_ms); /* the next machine gets the whole deadline */
    if (service->job) service_change(a->state, service->number)->progress_ms = slot_time(a->state->cluster_ms);
    if (service->job && end == SLOT_FINISHED) service_change(a->state, service->number)->success_wall_ms = a->wall_ms;
    if (service->job && end == SLOT_FINISHED && state_config(a->state)->level >= 2)
        version_change(a->state, slot->version)->succeeded = true;
    if (!slot_exit_fails_update(a->state, slot)) return;
    if (end == SLOT_FAILED || (end == SLOT_FINISHED && stays_up && !slot->rested)) {
        char why[STATE_ID_MAX + 64];
        snprintf(why, sizeof why, "%s %s", task->id,
                 slot->spent_ms || (task->has_healthy && !task->healthy) ? "failed its health check" : "exited");
        update_fail(a, service, task->number, why);
    }
}

static void old_copy_ended(const struct apply *a, struct slot *slot) {
    if (slot->old_stop_ms) slot->replace_ms = slot_time(a->state->cluster_ms); /* the new copy's deadline begins anew */
    slot->old_task = slot->old_version = slot->old_stop_ms = 0;
}

/* A late report or a kill may have changed a copy after its machine was marked. */
static void unreachable_follow(struct apply *a, struct task *task) {
    if (task_state_terminal(task->state)) return;
    const struct agent *agent = state_agent(a->state, task->agent);
    if (agent->status != AGENT_ACTIVE || (agent->silent && task->state == TASK_UNREACHABLE)) apply_unreachable(a, task);
}

void copy_unlist(struct apply *a, const struct task *task) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(a->state, task->number) : NULL;
    if (slot && slot->lost_task == task->number && !slot_lost_serves(a->state, slot))
        slot_changed(a->state, slot_change(a->state, slot->number));
}

static void build_follow(struct apply *a, const struct slot *slot, struct task *task) {
    enum build_verdict verdict = build_report_take(a, slot, task);
    if (verdict == BUILD_WRONG && !task->kill_wanted && !task_state_terminal(task->latest_state))
        (void)apply_kill(a, task, STATE_GRACE_DEFAULT);
    if (verdict == BUILD_NEEDLESS) update_cancel(a, slot->service);
}

struct check_news {
    bool only; /* the update brings nothing but the result of a check */
    bool passed;
};

static struct check_news check_news_of(const struct state *state, const struct slot *slot, const struct task *task) {
    const Conclave__Services__Spec *spec = state_version(state, slot->version)->parsed;
    struct check_news ret = {0};
    struct arena arena;
    if (task->number != slot->task || !task->unacked || !(spec->readiness || (spec->app && spec->app->check)))
        return ret;
    const struct bytes sent = task_status(state, task);
    arena_init(&arena, STATUS_ARENA);
    const Mesos__V1__TaskStatus *s =
        sent.len ? protobuf_load(&mesos__v1__task_status__descriptor, sent.data, sent.len, &arena) : NULL;
    const Mesos__V1__CheckStatusInfo *c = s && spec->readiness ? s->check_status : NULL;
    ret.only = s && s->has_reason && s->reason == MESOS__V1__TASK_STATUS__REASON__REASON_TASK_CHECK_STATUS_UPDATED;
    if (c && c->http && c->http->has_status_code)
        ret.passed = spec_status_passes(spec->readiness, c->http->status_code);
    if (c && c->tcp) ret.passed = c->tcp->has_succeeded && c->tcp->succeeded;
    if (c && c->command) ret.passed = c->command->has_exit_code && c->command->exit_code == 0;
    arena_done(&arena);
    return ret;
}

/* An agent reports a copy as unhealthy a second time when it has used up its retries (LABEL_UNHEALTHY). */
static bool retries_spent(const struct slot *slot, const struct task *task) {
    return task->number == slot->task && slot->unhealthy && !slot->spent_ms && task->unacked && !task->kill_wanted &&
           task->state == TASK_RUNNING && task->has_healthy && !task->healthy;
}

/* A copy has recovered in an outage. Its cause may be gone, so each of the others gets one more check. */
static void calm_begin(struct apply *a, const struct slot *slot) {
    uint64_t timeout_ms = state_version(a->state, slot->version)->policy.health.timeout_ms;
    service_change(a->state, slot->service)->calm_ms =
        time_add(a->state->cluster_ms, HEALTH_RECHECK_MS + (timeout_ms < CALM_CHECK_MS ? timeout_ms : CALM_CHECK_MS));
}

/* A guest has no network without its host. It is killed through no fault of its own, so it starts again at once. */
static void guests_kill(struct apply *a, const struct service *service, const struct task *host) {
    const struct agent *agent = state_agent(a->state, host->agent);
    for (const struct task *t = agent ? agent_task_first(agent) : NULL; t; t = agent_task_after(agent, t)) {
        const struct version *v =
            t->number > host->number && t->framework == host->framework ? copy_version(a->state, t) : NULL;
        if (v && v->service == service->number) return; /* Later guests have this newer host. */
        if (!v || !v->parsed->network_of || strcmp(v->parsed->network_of, service->name) != 0) continue;
        if (t->kill_wanted || task_state_terminal(t->latest_state)) continue;
        (void)apply_kill(a, slab_get(&a->state->tasks, t->number), STATE_GRACE_DEFAULT);
        slot_changed(a->state, slot_change(a->state, state_slot_of_task(a->state, t->number)->number));
    }
}

/* The agent has restarted the slot's copy, which must now prove itself as a new copy would. */
static void local_restarts_follow(struct apply *a, struct slot *slot, const struct task *task, uint32_t failures) {
    slot->failures = failures;
    slot->ready_ms = 0;
    slot->checked = false;
    if (!failures || !slot_exit_fails_update(a->state, slot)) return;
    char why[STATE_ID_MAX + 64];
    snprintf(why, sizeof why, "%s exited", task->id);
    update_fail(a, state_service(a->state, slot->service), task->number, why);
}

/* A row of failures ends when a copy has worked for the policy's window, or is stopped on purpose while it works. */
static bool failures_are_over(const struct state *state, const struct slot *slot, const struct task *task) {
    if (!slot->ready_ms || state_service(state, slot->service)->job) return false; /* a job must use up its attempts */
    uint64_t window_ms = state_version(state, slot->version)->policy.restart.window_ms;
    if (state->cluster_ms >= time_add(slot->ready_ms, window_ms)) return true;
    return task->number == slot->task && slot_stop_ends_failures(state, slot);
}

static void copy_follow(struct apply *a, struct task *task) {
    const struct slot *found = state_slot_of_task(a->state, task->number);
    bool killed = task->kill_wanted || (task->state == TASK_KILLED && task->mesos_reason != MESOS_REASON_NONE);
    const struct service *service = state_service(a->state, found->service);
    const struct check_news check = check_news_of(a->state, found, task);
    bool spent = !check.only && retries_spent(found, task);
    bool ails_with_others =
        (found->unhealthy || found->recovering) && service->counts.ailing > 1 && service_in_outage(service);
    const struct local_restarts_report restarts = local_restarts_reported(a->state, task);
    if (restarts.count) service_change(a->state, service->number)->restarts += restarts.count;
    if (task->unacked) apply_acknowledge(a, task);
    if (task->number == found->lost_task) copy_unlist(a, task);
    if (task->number != found->task && task->number != found->old_task) return;
    if (task->number == found->task && task->state == TASK_RUNNING) slot_volumes_made(a, found, task);
    if (task->number == found->task) slot_paths_follow(a, found, task);
    if (task->number == found->task) version_facts_follow(a, found, task);
    build_follow(a, found, task);
    unreachable_follow(a, task);
    if (task_state_terminal(task->state) && copy_version(a->state, task)->parsed->n_networks)
        guests_kill(a, service, task);
    struct slot *slot = slot_change(a->state, found->number);
    if (restarts.count && task->number == slot->task) local_restarts_follow(a, slot, task, restarts.failures);
    if (check.passed) slot->checked = true;
    if (spent) slot->spent_ms = slot_time(a->state->cluster_ms);
    if (failures_are_over(a->state, slot, task)) slot->failures = 0;
    if (task_state_terminal(task->state)) {
        if (task->number == slot->task && build_volumes_take(a, slot, task))
            slot->task = slot->stop_ms = 0;
        else if (task->number == slot->task)
            copy_ended(a, slot, task, killed);
        else
            old_copy_ended(a, slot);
        slot_end_add(a->state, slot, task->number);
    } else if (slot->replace_ms && task->number == slot->task &&
               task->mesos_reason == MESOS_REASON_AGENT_REREGISTERED) {
        slot->replace_ms = slot_time(a->state->cluster_ms); /* a copy that is taken back gets the whole deadline */
    }
    slot_changed(a->state, slot);
    if (ails_with_others && slot->ready_ms) calm_begin(a, slot);
}

void copies_follow(struct apply *a) {
    for (size_t i = 0; i < a->state->touched_count; i++) {
        const struct touched_record touched = a->state->touched[i];
        if (touched.kind == RECORD_TASK && ((const struct task *)touched.record)->in_slot)
            copy_follow(a, touched.record);
    }
}

void copy_give_up(struct apply *a, uint64_t number) {
    if (!copy_unreachable(a->state, number)) return;
    struct task *task = slab_get(&a->state->tasks, number);
    task_touch(a->state, task);
    task->kill_wanted = true;
}

/* ---- launch ---- */

bool copy_wanted(const struct state *state, const Conclave__Log__Accept *accept,
                 const Conclave__Log__TaskLaunch *launch) {
    const Conclave__Log__CopyOf *of = launch->copy_of;
    const struct slot *slot = of ? state_slot(state, of->slot) : NULL;
    char id[STATE_ID_MAX + 1];
    if (!slot || slot->version != of->version || slot_step(state, slot, state->cluster_ms) != STEP_launch) return false;
    const struct service *service = state_service(state, slot->service);
    uint32_t most = state_version(state, slot->version)->policy.max_per_machine;
    const struct task *old = state_task(state, slot->old_task);
    /* The cluster's proxy starts beside the copy that it replaces, so that the machine never refuses a client. */
    if (most && old && old->agent == accept->agent && state_version(state, slot->version)->parsed->proxy) most++;
    const struct agent *agent = state_agent(state, accept->agent);
    if (agent && state_version(state, slot->version)->parsed->n_networks && !copy_address_left(state, agent))
        return false;
    if (agent && !guest_may_start(state, state_version(state, slot->version), agent)) return false;
    if (agent && local_port_rival(state, state_version(state, slot->version), agent)) return false;
    return (!agent || slot_may_start_at(state, slot, agent)) && service->framework == accept->framework &&
           service->revision == of->revision && slot_next_id(state, slot, id) == of->attempt &&
           strcmp(id, launch->task_id) == 0 && (most == 0 || service_copies_on(service, accept->agent) < most);
}

void copy_launched(struct apply *a, const Conclave__Log__CopyOf *of, const struct task *task) {
    struct task *unreachable = slab_get(&a->state->tasks, state_slot(a->state, of->slot)->task);
    bool listed = false;
    if (unreachable) { /* invariant copies_are_taken_back */
        listed = state_knows_silence(a->state) && slot_copy_served(a->state, state_slot(a->state, of->slot), false);
        copy_give_up(a, unreachable->number);
        copy_follow(a, unreachable);
    }
    struct slot *slot = slot_change(a->state, of->slot);
    slot_take(a->state, slot, task->number);
    slot->attempt = of->attempt;
    if (listed) {
        slot->lost_task = unreachable->number;
        slot->lost_version = slot->version;
    }
    slot->not_before_ms = 0;
    slot_changed(a->state, slot);
    slot_lock_take(a, slot, task);
    slot_bind(a, slot, task);
    copy_address_give(a, slot, task);
    const struct version *version = state_version(a->state, slot->version);
    if (version_lacks_digest(version) && !version_awaits_scout(a->state, version))
        version_change(a->state, slot->version)->scout = task->number;
}
