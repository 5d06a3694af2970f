/* SPDX-License-Identifier: Apache-2.0
 * Delays the steps that stop a running copy before its replacement starts, until the replacement's machine has the
 * image and has passed the start check.
 * Evictions, shutdowns, drain deadlines and fencing stop copies without these steps, so they never wait.
 *
 * A copy without a volume has no machine until it is launched. Its target is therefore a prediction by the launch's own
 * ranking, and the launch prefers the target among equally good machines. */
#include <stdio.h>
#include <string.h>

#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/standby_images.h"
#include "scheduler/planner/start_checks.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_order.h"

#define SEARCH_MACHINES  256 /* per attempt; a search that finds none continues at the next poll */
#define UNFIT_MAX        8   /* machines that are tried before an update fails, because each has to pull the image */
#define RANK_UNFIT       (UINT64_C(1) << 51)
#define RANK_LAST_RESORT (UINT64_C(1) << 50)

struct pull_target {
    uint64_t version;
    uint64_t copy;    /* the task that is being replaced */
    uint32_t agent;   /* 0: not chosen yet */
    uint32_t cursor;  /* the search continues after this agent */
    bool last_resort; /* The agent was chosen although it had failed the start check. */
    bool counted;     /* in pull_targets.by_agent, until the replacement is launched */
};

/* ---- targets ---- */

void pull_targets_init(struct pull_targets *targets) {
    slab_init(&targets->by_slot, sizeof(struct pull_target));
}

void pull_targets_done(struct pull_targets *targets) {
    slab_done(&targets->by_slot);
    headcount_done(&targets->by_agent);
    bits_clear(&targets->failed_agents);
    bits_clear(&targets->unfit_agents);
}

static void target_uncount(struct pull_targets *targets, struct pull_target *target) {
    if (target->counted) headcount_drop(&targets->by_agent, target->agent);
    target->counted = false;
}

static void target_assign(struct pull_targets *targets, struct pull_target *target, const struct agent *agent) {
    target_uncount(targets, target);
    target->agent = agent ? agent->number : 0;
    target->counted = agent != NULL;
    target->last_resort = agent && bits_has(&targets->unfit_agents, agent->number);
    if (agent) headcount_add(&targets->by_agent, agent->number);
}

static struct pull_target *target_make(struct pull_targets *targets, const struct slot *slot, const struct task *copy) {
    struct pull_target *target = slab_get(&targets->by_slot, slot->number);
    if (!target) target = slab_put(&targets->by_slot, slot->number);
    if (targets->unfit_version != slot->version) bits_clear(&targets->unfit_agents);
    targets->unfit_version = slot->version;
    if (target->version != slot->version) target->last_resort = false;
    target->version = slot->version;
    target->copy = copy->number;
    return target;
}

static bool target_fits(struct planner *p, const struct slot *slot, const struct agent *agent) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, slot->version);
    const struct task *old = state_task(state, slot->old_task);
    if (!agent || !placement_shelters(agent, placement_flees(state, slot))) return false;
    if (old->agent != agent->number) old = NULL;
    p->work -= WORK_MACHINE * (int64_t)judgement_weight(version->parsed);
    /* The pull itself may fill the disk of the old copy's machine. That must not end the wait without a result. */
    bool ready = old || p->view.places(p->view.ctx, agent->number) > 0;
    enum misfit misfit = placement_of_slot(state, slot, agent, ready, old).misfit;
    if (misfit != MISFIT_FULL) return misfit == MISFIT_NONE;
    uint32_t framework = state_service(state, slot->service)->framework;
    return pool_could_preempt(p->view.pool, framework, &version->policy.need, agent->number, old);
}

static uint64_t target_rank(struct planner *p, struct service_note *note, const struct slot *slot,
                            const struct agent *agent) {
    if (!target_fits(p, slot, agent)) return RANK_NEVER;
    uint64_t rank = want_forecast(p, note, slot, agent, headcount_get(&note->pulls.by_agent, agent->number));
    bool avoided = bits_has(&note->pulls.failed_agents, agent->number) || !p->view.places(p->view.ctx, agent->number);
    if (bits_has(&note->pulls.unfit_agents, agent->number)) rank |= RANK_UNFIT;
    return avoided ? rank | RANK_LAST_RESORT : rank;
}

/* A tie goes to the copy's current machine, which has most layers, and then to the machine with the fewest tasks. */
static const struct agent *target_search(struct planner *p, struct service_note *note, const struct slot *slot,
                                         struct pull_target *target) {
    const struct state *state = p->view.state;
    const struct agent *current = state_agent(state, state_task(state, slot->old_task)->agent), *best = current;
    const struct agent *beside_volumes = state_agent(state, volume_affinity_find(p, slot).agent);
    if (beside_volumes && target_rank(p, note, slot, beside_volumes) == 0) return beside_volumes;
    uint64_t best_rank = target_rank(p, note, slot, current);
    if (best_rank == 0) return current;
    uint32_t weight = judgement_weight(state_version(state, slot->version)->parsed);
    for (uint32_t cost = 0; cost < SEARCH_MACHINES; cost += weight) {
        const struct agent *agent = state_agent_next(state, target->cursor);
        target->cursor = agent ? agent->number : 0;
        if (!agent) break;
        uint64_t rank = target_rank(p, note, slot, agent);
        if (rank < best_rank || (rank == best_rank && best != current && agent->task_count < best->task_count)) {
            best = agent;
            best_rank = rank;
        }
    }
    return best_rank == RANK_NEVER ? NULL : best;
}

/* Returns false while the search is incomplete. Otherwise target->agent is 0 only if no machine fits. */
static bool target_choose(struct planner *p, struct service_note *note, const struct slot *slot,
                          struct pull_target *target) {
    const struct home home = placement_home(p->view.state, slot);
    if (home.kind != HOME_ANY) {
        target_assign(&note->pulls, target, home.kind == HOME_AT ? home.agent : NULL);
        return true;
    }
    if (target_fits(p, slot, state_agent(p->view.state, target->agent))) return true;
    target_assign(&note->pulls, target, NULL);
    if (p->work <= 0) return false;
    target_assign(&note->pulls, target, target_search(p, note, slot, target));
    return target->agent || !target->cursor;
}

/* ---- pulls ---- */

static bool is_running(const struct state *state, const struct task *copy) {
    return copy && copy->state == TASK_RUNNING && copy->latest_state == TASK_RUNNING && !copy->kill_wanted &&
           !state_agent(state, copy->agent)->shutdown_wall_ms;
}

/* A copy may be serving before its report arrives. That matters for a writer, which has no other copy to cover it. */
static bool is_starting_writer(const struct state *state, const struct task *copy) {
    if (!copy || copy->kill_wanted || task_state_terminal(copy->latest_state)) return false;
    const struct agent *agent = state_agent(state, copy->agent);
    return (copy->state == TASK_STAGING || copy->state == TASK_STARTING) && agent->status == AGENT_ACTIVE &&
           !agent->shutdown_wall_ms && copy_version(state, copy)->policy.writes;
}

static bool needs_health_check(const Conclave__Services__Spec *spec) {
    return spec->health && spec->health->of_image;
}

/* Whether the running copy itself keeps the version's image in the agent's store. */
static bool has_image(const struct state *state, const struct task *copy, const struct version *next, uint32_t agent) {
    const struct version *now = copy_version(state, copy);
    if (copy->agent != agent || !now->parsed->image || version_lacks_digest(next)) return false;
    return !strcmp(now->parsed->image, next->parsed->image) && !strcmp(now->digest, next->digest) &&
           !now->parsed->pull_secret == !next->parsed->pull_secret &&
           (now->parsed->confined || !next->parsed->confined) &&
           needs_health_check(now->parsed) == needs_health_check(next->parsed);
}

static struct prepull *pull_await(const struct planner *p, const struct version *version, uint32_t agent) {
    struct prepull *pull = prepulls_want(p->view.prepulls, version, agent, p->now.mono_ms);
    if (pull) pull->blocking = pull->state == PREPULL_PULLING || pull->state == PREPULL_FAILED;
    return pull;
}

static void failure_describe(const struct planner *p, const struct prepull *pull, char *ret, size_t size) {
    const char *host = state_agent(p->view.state, pull->agent)->hostname;
    const char *cause = pull->state == PREPULL_FAILED ? pull->message : "the update deadline expired";
    const char *what = prepull_is_check(pull) ? "the new copy cannot start" : "the image pull failed";
    if (snprintf(ret, size, "%s on %.64s: %s", what, host, cause) < 0) *ret = '\0';
    for (char *at = ret; *at; at++) /* Truncation must not leave invalid UTF-8 in the log. */
        if ((unsigned char)*at > '~') *at = '?';
}

static void step_propose(struct planner *p, struct service_note *note, const struct slot *slot, enum step what,
                         char *detail) {
    const struct service *service = state_service(p->view.state, slot->service);
    Conclave__Log__Step step = CONCLAVE__LOG__STEP__INIT, *steps[] = {&step};
    if (note->commands) return; /* Another slot has just proposed the same. */
    step.what = (char *)step_name(what);
    step.has_slot = true;
    step.slot = slot->number;
    step.detail = detail;
    (void)planner_propose(
        p, note,
        COMMAND(service_step, .name = service->name, .revision = service->revision, .n_steps = 1, .steps = steps),
        (struct planner_ticket){0});
}

/* Returns false if the slot's replacement is not part of an update that can fail. */
static bool update_abort(struct planner *p, struct service_note *note, const struct slot *slot, struct prepull *pull) {
    char why[PULL_FAILURE_MAX + 1];
    if (!pull_fails_update(p->view.state, state_version(p->view.state, slot->version))) return false;
    failure_describe(p, pull, why, sizeof why);
    step_propose(p, note, slot, STEP_pull_failed, why);
    pull->canceled = true;
    return true;
}

/* ---- volume moves ---- */

static const struct volume *moving_volume(const struct state *state, const struct task *copy) {
    const struct version *version = copy_version(state, copy);
    const char *role = service_role(state, state_service(state, version->service));
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (volume_agent(state, v) == state_agent(state, copy->agent) && policy_mount(&version->policy, v->name) &&
            !strcmp(v->role, role))
            return v;
    return NULL;
}

static void move_abort(struct planner *p, struct service_note *note, const struct volume *volume,
                       struct prepull *pull) {
    char why[VOLUME_FAILURE_MAX + 1];
    if (pull->canceled) return;
    failure_describe(p, pull, why, sizeof why);
    pull->canceled =
        planner_propose(p, note, COMMAND(volume_stay, .volume = volume->number, .move = volume->move, .why = why),
                        (struct planner_ticket){0});
}

/* The transfer begins only when all users of the volumes have stopped, so each waits for the images of all. */
static bool move_holds(struct planner *p, struct service_note *note, uint64_t move, uint32_t destination) {
    const struct state *state = p->view.state;
    bool holds = false;
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));) {
        for (const struct task *user = NULL; v->move == move && (user = volume_task_after(state, v, user)); p->work--) {
            const struct slot *slot = state_slot_of_task(state, user->number);
            if (!slot || !is_running(state, user) || state_service(state, slot->service)->job) continue;
            const struct version *version = state_version(state, slot->version);
            struct prepull *pull = version->parsed->image ? pull_await(p, version, destination) : NULL;
            if (pull ? pull->state == PREPULL_READY : !version->parsed->image && start_check_applies(version))
                holds |= start_check(p, version, destination, &pull) != START_POSSIBLE;
            if (pull && pull->state == PREPULL_FAILED && !update_abort(p, note, slot, pull))
                move_abort(p, note, v, pull);
            holds |= pull && pull->blocking;
        }
    }
    return holds;
}

/* ---- atomic deployments ---- */

static bool can_pull(struct planner *p, const struct version *version, const struct agent *agent) {
    p->work--;
    return p->view.linked(p->view.ctx, agent->number) && !agent_drains(agent) && !placement_unmet(version, agent);
}

/* Returns a machine on which to try the service's image, or NULL if that is unnecessary or impossible. Capacity and
 * dependencies are ignored, because both may become available only after the waiting service has been updated. */
static const struct agent *trial_agent(struct planner *p, const struct service *s, const struct agent *fallback,
                                       bool *ret_has_image) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, s->version);
    bool starts = s->job ? spec_is_awaited(version->parsed) && !spec_is_off(version->parsed) : s->count > 0;
    if (!starts || !version->parsed->image || version->succeeded) return NULL;
    const struct slot *first = service_slot_after(s, NULL);
    const struct task *copy = first ? state_task(state, first->old_task ? first->old_task : first->task) : NULL;
    *ret_has_image = copy && is_running(state, copy) && has_image(state, copy, version, copy->agent);
    if (copy && *ret_has_image) return copy_version(state, copy) == version ? NULL : state_agent(state, copy->agent);
    if (copy && can_pull(p, version, state_agent(state, copy->agent))) return state_agent(state, copy->agent);
    if (can_pull(p, version, fallback)) return fallback;
    const struct agent *agent = state_agent_next(state, 0);
    for (unsigned n = 0; agent && n < SEARCH_MACHINES; n++, agent = state_agent_next(state, agent->number))
        if (can_pull(p, version, agent)) return agent;
    return NULL;
}

/* Returns the pull or start check that is unfinished or has failed, or NULL. The service may run on another machine
 * than the one that is tried, so only a failure on every machine counts. */
static struct prepull *trial_run(struct planner *p, const struct service *s, const struct agent *fallback) {
    const struct version *version = state_version(p->view.state, s->version);
    bool cached = false;
    const struct agent *agent = trial_agent(p, s, fallback, &cached);
    if (!agent) return NULL;
    struct prepull *pull = cached ? NULL : prepulls_want(p->view.prepulls, version, agent->number, p->now.mono_ms);
    if (!cached && (!pull || pull->state == PREPULL_SKIPPED)) return NULL;
    if (pull && pull->state != PREPULL_READY) return pull;
    if (start_check(p, version, agent->number, &pull) == START_POSSIBLE) return NULL;
    return pull->machine_specific ? NULL : pull;
}

static void revision_abort(struct planner *p, struct service_note *note, const struct stack_record *stack,
                           struct prepull *pull) {
    char why[REVISION_FAILURE_MAX + 1];
    if (note->commands) return;
    (void)snprintf(why, sizeof why, "%.63s: ", state_service(p->view.state, pull->service)->name);
    failure_describe(p, pull, why + strlen(why), sizeof why - strlen(why));
    pull->canceled = planner_propose(p, note,
                                     COMMAND(stack_verdict, .stack = stack->name, .role = stack->role,
                                             .latest = stack_latest(stack)->number, .failure = why),
                                     (struct planner_ticket){0});
}

/* An automatic rollback cannot undo what a new image writes to a volume. A writer therefore keeps its old copy until
 * the other images of its atomic deployment have been pulled and checked, but no longer than its update deadline. */
static bool deployment_holds(struct planner *p, struct service_note *note, const struct slot *slot,
                             const struct task *old) {
    const struct state *state = p->view.state;
    const struct service *own = state_service(state, slot->service);
    const struct version *next = state_version(state, slot->version);
    bool writes = next->policy.writes || next->parsed->n_storage;
    if (!writes || own->phase != SERVICE_UPDATING || own->version != next->number || !next->parsed->stack) return false;
    const struct stack_record *stack = state_stack(state, service_role(state, own), next->parsed->stack);
    const struct revision *latest = stack ? stack_latest(stack) : NULL;
    if (!latest || !latest->atomic || !revision_in_progress(latest) || !revision_find(state, latest, own->name).changed)
        return false;
    bool overdue = p->now.cluster_ms >= time_add(slot->replace_ms, next->policy.update.deadline_ms);
    bool holds = latest->status == REVISION_SUBMITTING;
    for (size_t i = 0; i < revision_size(latest); i++, p->work--) {
        const struct revision_member member = revision_member(state, latest, i);
        const struct version *v = member.version;
        const struct service *s = state_service(state, v->service);
        if (!member.changed || !s || s == own || s->removed || s->stopped) continue;
        /* stack_watch.c is about to fail the revision. */
        if (s->phase == SERVICE_PAUSED || (s->version < v->number && *v->failure && !v->same_build)) return true;
        struct prepull *pull = s->version == v->number ? trial_run(p, s, state_agent(state, old->agent)) : NULL;
        if (!pull) continue;
        if (pull->state == PREPULL_FAILED || overdue) revision_abort(p, note, stack, pull);
        holds = true;
    }
    return holds;
}

/* ---- replacements ---- */

static bool has_tried_enough(const struct pull_targets *targets) {
    unsigned count = 0;
    for (uint64_t agent = 0; count < UNFIT_MAX && (agent = bits_next(&targets->unfit_agents, agent));)
        count++;
    return count == UNFIT_MAX;
}

static bool check_holds(struct planner *p, struct service_note *note, const struct slot *slot,
                        struct pull_target *target) {
    const struct version *version = state_version(p->view.state, slot->version);
    struct prepull *check;
    enum start_verdict verdict = start_check(p, version, target->agent, &check);
    if (verdict == START_POSSIBLE) (void)bits_drop(&note->pulls.unfit_agents, target->agent);
    if (verdict == START_POSSIBLE || verdict == START_CHECKING) return verdict == START_CHECKING;
    if (verdict != START_INVALID) (void)bits_add(&note->pulls.unfit_agents, target->agent);
    bool exhausted = target->last_resort || has_tried_enough(&note->pulls);
    bool overdue = p->now.cluster_ms >= time_add(slot->replace_ms, version->policy.update.deadline_ms);
    if (verdict == START_INVALID || overdue || (verdict == START_UNFIT && exhausted))
        (void)update_abort(p, note, slot, check);
    if (verdict != START_INVALID && !exhausted) target_assign(&note->pulls, target, NULL);
    return true;
}

static bool replacement_holds(struct planner *p, struct service_note *note, const struct slot *slot,
                              const struct task *old) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, slot->version);
    if (!start_check_applies(version)) return false;
    /* An agent that is reconnecting looks as if it could not take the replacement. */
    if (p->now.agents_return || !p->view.linked(p->view.ctx, old->agent)) return version->parsed->image != NULL;
    struct pull_target *target = target_make(&note->pulls, slot, old);
    if (!target_choose(p, note, slot, target)) return true;
    if (!target->agent) return false;
    if (!version->parsed->image || (is_running(state, old) && has_image(state, old, version, target->agent)))
        return check_holds(p, note, slot, target);
    struct prepull *pull = pull_await(p, version, target->agent);
    if (!pull) return false;
    if (pull->state == PREPULL_READY && *pull->digest && pull_resolves_tag(state, version)) {
        step_propose(p, note, slot, STEP_resolve, pull->digest);
        return true;
    }
    if (pull->state == PREPULL_READY) return check_holds(p, note, slot, target);
    if (!pull->blocking) return false;
    bool failed = pull->state == PREPULL_FAILED;
    bool overdue = p->now.cluster_ms >= time_add(slot->replace_ms, version->policy.update.deadline_ms);
    if ((failed || overdue) && update_abort(p, note, slot, pull)) return true;
    if (failed && bits_add(&note->pulls.failed_agents, target->agent)) {
        pull->blocking = false;
        target_assign(&note->pulls, target, NULL); /* Another machine may be able to pull it. */
    }
    return true;
}

/* STEP_time_out would blame the placement for a slow pull. */
static bool timeout_replaced(struct planner *p, struct service_note *note, const struct slot *slot) {
    const struct pull_target *target = slab_get(&note->pulls.by_slot, slot->number);
    struct prepull *pull = target ? prepulls_find(p->view.prepulls, slot->version, target->agent) : NULL;
    if (target && (!pull || !pull->blocking))
        pull = prepulls_find(p->view.prepulls, slot->version | PREPULL_CHECK_BIT, target->agent);
    return pull && pull->blocking && state_agent(p->view.state, pull->agent) && update_abort(p, note, slot, pull);
}

bool pull_holds(struct planner *p, struct service_note *note, const struct slot *slot, enum step step) {
    const struct state *state = p->view.state;
    bool replaces = !slot->task && (step == STEP_withdraw || step == STEP_make_room || step == STEP_time_out);
    if (!p->view.prepulls || (!replaces && step != STEP_vacate)) return false;
    const struct task *copy = state_task(state, replaces ? slot->old_task : slot->task);
    if (!is_running(state, copy) && !(replaces && is_starting_writer(state, copy))) return false;
    if (step == STEP_time_out) return timeout_replaced(p, note, slot) || deployment_holds(p, note, slot, copy);
    uint64_t maintenance_ms = placement_flees(state, slot);
    if (maintenance_ms && p->now.wall_s * 1000 >= maintenance_ms) return false;
    const struct volume *volume = moving_volume(state, copy);
    const struct agent *destination = volume ? state_agent_by_uuid(state, volume->target) : NULL;
    if (!destination || !move_is_due(state, volume->move)) {
        if (!replaces) return false;
        bool awaits_others = deployment_holds(p, note, slot, copy); /* All pulls run in parallel. */
        return replacement_holds(p, note, slot, copy) || awaits_others;
    }
    if (state_version(state, slot->version)->parsed->image)
        target_assign(&note->pulls, target_make(&note->pulls, slot, copy), destination);
    return move_holds(p, note, volume->move, destination->number);
}

static bool target_is_needed(const struct state *state, const struct slot *slot, const struct pull_target *target) {
    if (!slot || slot->version != target->version || slot->result != SLOT_OPEN) return false;
    if (!slot_wanted(state_service(state, slot->service), slot)) return false;
    const struct task *copy = state_task(state, slot->task);
    if (!copy) return true;
    if (copy->number == target->copy) return slot->stop_ms || moving_volume(state, copy);
    return copy->agent == target->agent && (copy->state == TASK_STAGING || copy->state == TASK_STARTING);
}

bool pull_follow(struct planner *p, struct service_note *note, uint64_t number) {
    const struct state *state = p->view.state;
    struct pull_target *target = slab_get(&note->pulls.by_slot, number);
    if (!target) return false;
    const struct slot *slot = state_slot(state, number);
    struct prepull *pull = prepulls_find(p->view.prepulls, target->version, target->agent);
    bool needed = target_is_needed(state, slot, target);
    if (pull && (!needed || !is_running(state, state_task(state, target->copy)))) pull->blocking = false;
    if (!needed || (slot->task && slot->task != target->copy)) target_uncount(&note->pulls, target);
    if (needed && pull) pull->wanted_ms = p->now.mono_ms;
    if (!needed) slab_drop(&note->pulls.by_slot, number);
    if (slab_count(&note->pulls.by_slot) == 0) {
        bits_clear(&note->pulls.failed_agents);
        bits_clear(&note->pulls.unfit_agents);
    }
    return needed;
}

/* A leader that was elected after the old copy stopped has no target, and assumes that copy's machine. */
uint32_t pull_agent(const struct planner *p, const struct service_note *note, const struct slot *slot) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, slot->version);
    if (slot->task && p->view.prepulls && version_has_standbys(version))
        return standby_with_room(state, p->view.prepulls, version);
    if (slot->old_task || slot->failures || !version->parsed->image) return 0;
    const struct pull_target *target = slab_get(&note->pulls.by_slot, slot->number);
    if (target) return target->agent;
    return slot->replace_ms ? pool_slot_agent(p->view.pool, slot->number) : 0;
}
