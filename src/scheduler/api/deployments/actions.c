/* SPDX-License-Identifier: Apache-2.0
 * Starts and restarts the services whose definitions do not change. The planner keeps the order of depends_on only for
 * new versions, so each action here waits until the services that it names have met their conditions. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/api/deployments/run.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/services/unchecked.h"
#include "services/spec/exposed_ports.h"
#include "wire/health/services.h"

#define WAIT_MIN_MS 60000

/* ---- facts ---- */

bool service_has_stopped(const struct service *service) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        if (slot->task || slot->old_task || (!service->job && slot->result != SLOT_OPEN)) return false;
    return true;
}

static bool is_unsuccessful(enum slot_result result) {
    return result == SLOT_FAILED || result == SLOT_LOST || result == SLOT_CANCELLED;
}

static bool is_running(const struct state *state, uint64_t task) {
    const struct task *copy = state_task(state, task);
    return copy && copy->state == TASK_RUNNING;
}

struct start_facts service_start_facts(const struct state *state, const struct service *service) {
    const Conclave__Services__Spec *spec = state_version(state, service->version)->parsed;
    bool is_steady = service->phase == SERVICE_STEADY, is_cron = spec->schedule && spec->schedule->cron;
    struct start_facts facts = {.is_stopped = service->stopped,
                                .is_job = service->job,
                                .runs_once = service->job && !is_cron && !spec_is_off(spec),
                                .is_backing_off = service->slot_count && is_steady};
    facts.is_active = !service->stopped && (is_cron || !is_steady || service->slot_count < service->count);
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        bool has_task = slot->task || slot->old_task, is_wanted = slot_wanted(service, slot);
        bool waits = !has_task && is_wanted && slot_outcome(state, slot) == SLOT_OPEN;
        facts.is_active |= has_task || waits;
        facts.is_running |= is_running(state, slot->task) || is_running(state, slot->old_task);
        facts.is_backing_off &= waits && slot->failures;
        facts.has_unsuccessful |= !service->job && is_steady && is_wanted && is_unsuccessful(slot->result);
    }
    return facts;
}

/* ---- conditions ---- */

enum readiness { PENDING, MET, UNMET };

static struct copy_facts copy_facts_of(const struct run *r, const struct slot *slot) {
    const struct task *end = slot_end(r->state, slot, 0);
    enum slot_result outcome = slot_outcome(r->state, slot);
    struct copy_facts facts = {.failures = slot->failures};
    if (is_running(r->state, slot->task)) facts.conditions |= COPY_IS_RUNNING;
    if (slot_copy_ready(r->state, slot, false)) facts.conditions |= COPY_IS_READY;
    bool has_ended = !slot->task && (outcome != SLOT_OPEN || slot->failures || slot->not_before_ms);
    bool was_replaced = end && slot->failures && !(facts.conditions & COPY_IS_READY) &&
                        end->changed_wall_ms > r->record->created_wall_ms;
    if (!has_ended && !was_replaced) return facts;
    facts.conditions |= COPY_HAS_ENDED;
    if (end && !end->started_wall_ms) facts.conditions |= COPY_NEVER_STARTED;
    if (!slot->task && outcome != SLOT_OPEN)
        facts.conditions |= COPY_STAYS_ENDED | (outcome == SLOT_FINISHED ? COPY_HAS_FINISHED : COPY_HAS_FAILED);
    return facts;
}

static struct deployment_rules rules_of(const IntentService *wanted) {
    if (intent_condition(wanted) == CONDITION_STARTED) return deployment_rules_started();
    if (intent_condition(wanted) == CONDITION_HEALTHY)
        return deployment_rules_healthy(wanted->has_restart_policy, false);
    struct deployment_rules rules = deployment_rules_completed();
    rules.accepted = COPY_HAS_FINISHED;
    return rules;
}

static enum readiness copies_judge(const struct run *r, const IntentService *wanted, const struct service *service) {
    const struct deployment_rules rules = rules_of(wanted);
    struct deployment_facts facts = {.wanted = service->job ? 1 : service->count};
    const struct slot *slot = service->job ? service_slot_last(service) : service_slot_after(service, NULL);
    if (!service->job && service->counts.ready + setup_steps_completed(r->state, service) >= service->count) return MET;
    if (service->job && (!slot || slot->version != service->version))
        return state_version(r->state, service->version)->succeeded ? MET : UNMET;
    for (; slot; slot = service_slot_after(service, slot)) {
        if (slot->version != service->version || (!service->job && !slot_wanted(service, slot))) continue;
        const struct copy_facts copy = copy_facts_of(r, slot);
        if (deployment_count(&rules, &copy, &facts) != DEPLOYMENT_FAILED) continue;
        return wanted->required || (copy.conditions & COPY_NEVER_STARTED) ? UNMET : MET;
    }
    bool has_spare_slots = state_version(r->state, service->version)->parsed->global && facts.accepted;
    return facts.accepted >= facts.wanted || has_spare_slots ? MET : PENDING;
}

static bool is_action_open(const struct run *r, uint32_t entry) {
    return r->intent->services[entry]->action && !(run_marks(r, entry) & (MARK_ACTED | MARK_SKIPPED));
}

static enum readiness service_judge(const struct run *r, uint32_t entry) {
    const struct service *service = run_service(r, entry);
    if (is_action_open(r, entry)) return PENDING;
    if (!service || service->stopped || (run_marks(r, entry) & MARK_SKIPPED)) return UNMET;
    const struct version *version = state_version(r->state, service->version);
    const Conclave__Services__Schedule *schedule = version->parsed->schedule;
    if (service->phase == SERVICE_PAUSED || version->ordinal < deployment_entry(r->record, entry).version) {
        const struct version *newest = service_version_before(service, NULL);
        if (service->phase == SERVICE_PAUSED || !newest->same_build) return UNMET;
    }
    if (schedule && (schedule->cron || spec_is_off(version->parsed))) return MET;
    if (version_held(version)) return order_wait(r->state, version).state > ORDER_PENDING ? UNMET : PENDING;
    return service->phase == SERVICE_STEADY ? copies_judge(r, r->intent->services[entry], service) : PENDING;
}

/* A job gets no second attempt, so it also waits for the port of a dependency that has no health check. */
static bool awaits_port(const struct run *r, const struct service *job, const char *name) {
    const struct version *version = state_version(r->state, job->version);
    for (size_t i = 0; job->job && i < version->parsed->n_depends_on; i++) {
        if (strcmp(version->parsed->depends_on[i]->service, name) != 0) continue;
        const struct unchecked found = unchecked_find(r->state, version, version->parsed->depends_on[i]);
        return found.unopened_port && clock_wall_ms() < found.started_wall_ms + PORT_WAIT_MS;
    }
    return false;
}

/* What the deployment waits for in one turn. */
struct review {
    struct run *run;
    uint8_t *verdicts; /* enum readiness plus 1, for each entry that was judged */
    uint64_t progress, limit_ms;
    const char *pending;
};

/* A job that runs and an update have deadlines of their own. */
static void pending_add(struct review *v, uint32_t entry) {
    const struct service *service = run_service(v->run, entry);
    if (!service) return;
    const struct start_facts facts = service_start_facts(v->run->state, service);
    const struct version *version = state_version(v->run->state, service->version);
    uint64_t limit_ms = time_add(version->policy.update.deadline_ms, version->policy.stop_grace_ms);
    if (!service->stopped && (service->job ? facts.is_running : service->phase != SERVICE_STEADY))
        limit_ms = UINT64_MAX;
    if (limit_ms > v->limit_ms) v->limit_ms = limit_ms;
    if (!v->pending || !is_action_open(v->run, entry)) v->pending = service->name;
    v->progress += service->revision + service->counts.ready + version->cleared + run_marks(v->run, entry);
}

static enum readiness readiness_of(struct review *v, uint32_t entry) {
    if (v->verdicts[entry]) return v->verdicts[entry] - 1;
    enum readiness verdict = service_judge(v->run, entry);
    v->verdicts[entry] = (uint8_t)(verdict + 1);
    if (verdict == PENDING) pending_add(v, entry);
    return verdict;
}

/* ---- actions ---- */

/* Another request came first, so the next turn decides again. */
static void on_action_sent(struct run *r, const struct step_response *response) {
    if (response->status != 200 && response->status != 412) run_reject(r, response);
}

static void action_send(struct run *r, uint32_t entry, enum api_id operation, unsigned marks) {
    const IntentService *wanted = r->intent->services[entry];
    Conclave__Catalog__Change scale = CONCLAVE__CATALOG__CHANGE__INIT;
    struct run_step step = {operation, {.name = wanted->name}, .entries = &entry, .entry_count = 1, .marks = marks};
    if (intent_action(wanted) == ACTION_RESTART) {
        step.args = run_conditional(r, entry);
        step.args.pull = wanted->pull;
        step.args.rebalance = wanted->rebalance;
    } else {
        step.args.has_if_revision = true;
        step.args.if_revision = run_service(r, entry)->revision;
        step.on_response = on_action_sent;
    }
    step.args.has_pull = operation == API_restart_service;
    if (operation == API_stop_service && r->intent->has_grace_ms) {
        step.args.has_grace_ms = true;
        step.args.grace_ms = r->intent->grace_ms;
    }
    scale.has_count = true;
    scale.count = wanted->count;
    if (operation == API_scale_service) step.message = &scale;
    run_call(r, &step);
}

/* Returns whether it has taken a step. */
static bool start_advance(struct review *v, uint32_t entry, const struct service *service) {
    struct run *r = v->run;
    const unsigned marks = run_marks(r, entry);
    const struct start_facts facts = service_start_facts(r->state, service);
    struct start_steps steps = start_steps_of(&facts, intent_action(r->intent->services[entry]) == ACTION_RECREATE);
    if (marks & MARK_ACTION_BEGUN) steps = (struct start_steps){.restarts = service->stopped, .runs = facts.runs_once};
    if (marks & MARK_ACTION_RESUMED) steps = (struct start_steps){.runs = true};
    if (steps.restarts && service->stopped && !service_has_stopped(service) && !steps.stops) {
        pending_add(v, entry);
        return false;
    }
    if (steps.retries)
        action_send(r, entry, API_retry_service, MARK_ACTED);
    else if (steps.stops)
        action_send(r, entry, API_stop_service, MARK_ACTION_BEGUN);
    else if (steps.restarts)
        action_send(r, entry, API_restart_service, steps.runs ? MARK_ACTION_RESUMED : MARK_ACTED);
    else if (steps.runs)
        action_send(r, entry, API_run_job, MARK_ACTED);
    else
        run_mark(r, &entry, 1, MARK_ACTED, NULL);
    return true;
}

/* The failure of another version does not count if this one has succeeded, and neither does that of this deployment. */
static bool job_had_failed(const struct run *r, const struct service *job) {
    const struct slot *last = service_slot_last(job);
    const struct version *version = state_version(r->state, job->version);
    if (!last || !is_unsuccessful(last->result) || (last->version != job->version && version->succeeded)) return false;
    const struct task *end = slot_end(r->state, last, 0);
    bool is_own = end && end->changed_wall_ms > r->record->created_wall_ms;
    return !is_own && spec_is_awaited(version->parsed) && !spec_is_off(version->parsed);
}

/* Runs what has ended and what its definition has not started again. */
static void rerun_advance(struct run *r, uint32_t entry, const struct service *service) {
    if (service->job && !service->stopped && job_had_failed(r, service))
        action_send(r, entry, API_run_job, MARK_ACTED);
    else if (!service->job && service->revision == r->intent->services[entry]->if_revision)
        action_send(r, entry, API_restart_service, MARK_ACTED);
    else
        run_mark(r, &entry, 1, MARK_ACTED, NULL);
}

static void retry_advance(struct run *r, uint32_t entry, const struct service *service) {
    const IntentService *wanted = r->intent->services[entry];
    if (wanted->has_count && wanted->count != service->count && !(run_marks(r, entry) & MARK_ACTION_BEGUN))
        action_send(r, entry, API_scale_service, MARK_ACTION_BEGUN);
    else if (!service->stopped && service_start_facts(r->state, service).has_unsuccessful)
        action_send(r, entry, API_retry_service, MARK_ACTED);
    else
        run_mark(r, &entry, 1, MARK_ACTED, NULL);
}

static void action_skip(struct run *r, uint32_t entry, const char *reason) {
    Report report = CONCLAVE__DEPLOYMENTS__REPORT__INIT;
    char text[DEPLOYMENT_TEXT_MAX];
    (void)snprintf(text, sizeof text, "%s: %s", r->intent->services[entry]->name, reason);
    report.n_errors = 1;
    report.errors = (char *[]){text};
    run_mark(r, &entry, 1, MARK_SKIPPED, &report);
}

static bool was_stopped_by_another(const struct run *r, uint32_t entry, const struct service *service) {
    const struct api_args condition = run_conditional(r, entry);
    return service->stopped && condition.has_if_revision && condition.if_revision != service->revision;
}

static bool action_advance(struct review *v, uint32_t entry) {
    struct run *r = v->run;
    const IntentService *wanted = r->intent->services[entry];
    const struct service *service = run_service(r, entry);
    bool has_begun = run_marks(r, entry) & (MARK_ACTION_BEGUN | MARK_ACTION_RESUMED), waits = false;
    if (!service || was_stopped_by_another(r, entry, service)) {
        action_skip(r, entry,
                    service ? "not started, because a later command has stopped it" : "the service was removed");
        return true;
    }
    for (size_t i = 0; !has_begun && i < wanted->n_after; i++) {
        uint32_t other = run_entry_find(r, wanted->after[i]);
        enum readiness readiness = other == NO_ENTRY ? MET : readiness_of(v, other);
        if (readiness == UNMET) {
            char reason[200];
            (void)snprintf(reason, sizeof reason, "not started, because its dependency %s has failed",
                           wanted->after[i]);
            action_skip(r, entry, reason);
            return true;
        }
        waits |= readiness == PENDING || awaits_port(r, service, wanted->after[i]);
    }
    if (waits) return false;
    enum intent_action action = intent_action(wanted);
    if (action == ACTION_START || action == ACTION_RECREATE) return start_advance(v, entry, service);
    if (action == ACTION_RESTART) action_send(r, entry, API_restart_service, MARK_ACTED);
    if (action == ACTION_RERUN) rerun_advance(r, entry, service);
    if (action == ACTION_RETRY) retry_advance(r, entry, service);
    return true;
}

bool actions_advance(struct run *r, bool early) {
    const uint32_t size = (uint32_t)r->intent->n_services;
    struct review v = {r, memset(run_step_memory(r, size), 0, size), .limit_ms = WAIT_MIN_MS};
    const char *failed = NULL;
    bool waits = false;
    for (uint32_t k = 0; k < size; k++) {
        const uint32_t i = (r->position + k) % size; /* A turn begins where the last step was taken. */
        const IntentService *wanted = r->intent->services[i];
        if (early && !wanted->early) continue;
        if (is_action_open(r, i) && action_advance(&v, i)) {
            r->position = i;
            return false;
        }
        enum readiness readiness = early ? readiness_of(&v, i) : MET;
        waits |= is_action_open(r, i) || readiness == PENDING;
        if (!failed && (readiness == UNMET || (run_marks(r, i) & MARK_SKIPPED))) failed = wanted->name;
    }
    if (waits && run_wait(r, v.progress) >= v.limit_ms)
        run_fail(r, 0, NULL, "%s is not ready; see conclave why %s", v.pending ? v.pending : "a dependency",
                 v.pending ? v.pending : "SERVICE");
    else if (!waits && failed)
        run_fail(r, 0, NULL, "%s has not started; see conclave why %s", failed, failed);
    return !waits && !failed;
}
