/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/service_steps.h"

#include "scheduler/state/bounds.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/shutdown.h"
#include "scheduler/state/services/slot_phase.h"

const char *step_name(enum step step) {
#define STEP_NAME(name) #name,
    static const char *const names[] = {STEPS(STEP_NAME)};
#undef STEP_NAME
    return names[step];
}

const struct rollout *service_rollout(const struct state *state, const struct service *service) {
    const struct policy *policy = &state_version(state, service->version)->policy;
    return service->phase == SERVICE_ROLLING_BACK ? &policy->rollback : &policy->update;
}

/* Copies that may be down go first, which needs no free capacity. If none may be down and none may be added, one is
 * added all the same; a writer of a volume or an exclusive copy cannot be, so one is down. */
struct pace service_pace(const struct state *state, const struct service *service) {
    const struct rollout *rollout = service_rollout(state, service);
    if (!rollout->by_share) return (struct pace){rollout->parallelism, 0, rollout->stop_first};
    uint32_t count = service->count, least = (count * rollout->min_healthy_percent + 99) / 100;
    uint32_t over = count * rollout->max_over_percent / 100;
    const struct policy *policy = &state_version(state, service->version)->policy;
    if (least == count && count > 0 && (policy->writes || policy->lease_ms)) least--;
    if (least < count) return (struct pace){count - least, least, true};
    return (struct pace){over ? over : 1, least, false};
}

/* Copies beyond the count may go at any time, so they do not count. */
static bool keeps_enough(const struct state *state, const struct service *service, uint32_t leaving) {
    uint32_t least = service_pace(state, service).least;
    uint32_t surplus = service->slot_count > service->count ? service->slot_count - service->count : 0;
    return least == 0 || service->counts.serving >= least + surplus + leaving;
}

bool slot_may_stop_first(const struct state *state, const struct slot *slot) {
    if (!slot_copy_ready(state, slot, true)) return true;
    return !slot->room_for && keeps_enough(state, state_service(state, slot->service), 0);
}

static bool all_slots_updated(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->slots == service->slot_count;
}

static bool is_rolling(const struct service *service) {
    return service->phase == SERVICE_UPDATING || service->phase == SERVICE_ROLLING_BACK;
}

bool service_keeps_versions(const struct state *state, const struct service *service) {
    return service->phase == SERVICE_PAUSED || version_held(state_version(state, service->version));
}

/* A move may wait for a machine for ever, so it holds up no update. A slot whose new copy is only being monitored has
 * neither a copy too many nor one too few. It takes a turn again if that copy becomes unhealthy. */
uint32_t service_turns_taken(const struct service *service) {
    uint32_t moving = service->phase == SERVICE_STEADY ? 0 : service->counts.moving;
    return service->replacing - moving - service->counts.monitored;
}

bool service_rolled_out(const struct state *state, const struct service *service) {
    return is_rolling(service) && service_turns_taken(service) == 0 && service->counts.monitored == 0 &&
           all_slots_updated(state, service);
}

/* Whether one more copy may leave a drained machine without the turn of a replacement. One that stops first does so
 * only while nothing else goes on, or twice as many copies would be down as `parallelism` allows. */
static bool may_move(const struct state *state, const struct service *service) {
    const struct pace pace = service_pace(state, service);
    const struct slot_counts *n = &service->counts;
    bool held_up = n->stalled > 0 && n->stalled == service->replacing - n->moving;
    if (state_config(state)->level < 2) return false;
    if (!pace.stop_first)
        return n->moving - n->stalled_moves < pace.parallelism &&
               (service->phase != SERVICE_STEADY || n->stalled + n->stalled_moves > 0);
    return n->moving < pace.parallelism &&
           ((service->phase != SERVICE_STEADY && service_keeps_versions(state, service)) ||
            (is_rolling(service) && held_up));
}

const struct slot *service_turn_holder(const struct state *state, const struct service *service) {
    const struct slot *slot = state_slot(state, service->turn);
    return slot && slot->recovering ? slot : NULL;
}

/* ---- a slot ---- */

struct look {
    const struct state *state;
    const struct service *service;
    const struct slot *slot;
    enum slot_phase phase;
    uint64_t now;
    bool outdated; /* the slot is to take the wanted version */
};

/* Whether the copy exists, has not ended, and is not being killed. */
static bool lives_on(const struct look *l, uint64_t number) {
    const struct task *task = state_task(l->state, number);
    return task && !task->kill_wanted && !task_state_terminal(task->latest_state);
}

/* Whether the copy is on the machine that has the slot's volumes. No other machine could take its place. */
static bool at_home(const struct look *l, uint64_t number) {
    const struct task *task = state_task(l->state, number);
    if (!task) return false;
    const struct home home = slot_home(l->state, l->slot);
    return home.kind > HOME_AT || (home.agent && home.agent->number == task->agent);
}

static bool on_drained_machine(const struct look *l, uint64_t number) {
    const struct agent *agent = lives_on(l, number) ? state_agent(l->state, state_task(l->state, number)->agent) : NULL;
    if (!agent || !(agent->drained || agent->vacating)) return false;
    return agent_sheds_copies(agent, state_version(l->state, l->service->version)->parsed->global) &&
           !at_home(l, number);
}

/* Whether the copy goes down with its host, and another machine may take its place. */
static bool goes_with_host(const struct look *l, uint64_t number) {
    return copy_halts(l->state, state_task(l->state, number)) && lives_on(l, number) && !at_home(l, number) &&
           slot_restarts(l->state, l->slot, SLOT_LOST);
}

static bool kill_due(const struct look *l, uint64_t task, uint64_t stop_ms) {
    return stop_ms && stop_ms <= l->now && (lives_on(l, task) || copy_unreachable(l->state, task));
}

static enum step launch_step(const struct look *l) {
    if (version_held(state_version(l->state, l->slot->version))) return STEP_none;
    if (slot_copy_phase(l->slot) != SLOT_EMPTY || l->now < l->slot->not_before_ms) return STEP_none;
    return slot_locked(l->state, l->slot, l->now) ? STEP_none : STEP_launch; /* invariant one_exclusive_copy */
}

/* A copy of a stopped service does not wait for its clients, because they have no other copy to go to. */
static bool must_leave(const struct look *l, uint64_t task, uint64_t stop_ms) {
    return task && (!stop_ms || (l->service->stopped && stop_ms > l->now));
}

static enum step unwanted_step(const struct look *l) {
    const struct slot *slot = l->slot;
    switch (l->phase) {
    case SLOT_EMPTY:
        return l->service->job || slot->failures ? STEP_retire : STEP_none;
    case SLOT_ENDED:
        return l->service->job ? STEP_none : STEP_retire;
    case SLOT_GAP:
        return STEP_retire;
    default:
        return must_leave(l, slot->task, slot->stop_ms) || must_leave(l, slot->old_task, slot->old_stop_ms)
                   ? STEP_retire
                   : STEP_none;
    }
}

/* A run waits until all earlier ones have ended: invariant runs_do_not_overlap. */
static enum step run_step(const struct look *l) {
    if (l->slot->version != l->service->version && l->phase == SLOT_EMPTY &&
        spec_is_awaited(state_version(l->state, l->service->version)->parsed))
        return STEP_retire;                                          /* the wanted version has a run of its own */
    if (l->outdated && l->phase == SLOT_EMPTY) return STEP_retarget; /* an update may fix it */
    if (launch_step(l) == STEP_none) return STEP_none;
    for (const struct slot *run = NULL; l->service->open > 1 && (run = service_slot_after(l->service, run)) != l->slot;)
        if (run->result == SLOT_OPEN) return STEP_none;
    return STEP_launch;
}

static bool may_begin(const struct look *l) {
    const struct rollout *rollout = service_rollout(l->state, l->service);
    uint64_t last = l->service->progress_ms;
    return service_turns_taken(l->service) < service_pace(l->state, l->service).parallelism &&
           (!last || l->now >= time_add(last, rollout->delay_ms));
}

/* Whether a slot that moves may take the wanted version. In an update it must wait for a free turn. In a steady service
 * its move counts as a turn already. Such a slot has an old version if the service was stopped during an update. */
static bool move_may_update(const struct look *l) {
    return l->service->phase == SERVICE_STEADY || may_begin(l);
}

/* Returns the step of a slot whose replacement was under way when the wanted version changed. */
static enum step overtaken_step(const struct look *l) {
    const struct slot *slot = l->slot;
    bool only_new_serves = slot_copy_phase(slot) == SLOT_SERVING && !slot_copy_ready(l->state, slot, true);
    bool old_is_wanted = slot->old_version == l->service->version && lives_on(l, slot->old_task);
    if (old_is_wanted && !only_new_serves) return STEP_undo;
    switch (l->phase) {
    case SLOT_OLD_ALONE:
    case SLOT_OLD_LEAVES:
        return slot->move_for && !move_may_update(l) ? STEP_move : STEP_retarget;
    case SLOT_GAP:
        return STEP_retarget;
    case SLOT_NEW_STARTS:
        return STEP_discard;
    case SLOT_BOTH_SERVE:
        return only_new_serves ? STEP_withdraw : STEP_discard;
    case SLOT_NEW_ALONE:
        return STEP_finish;
    default: /* One of the two copies leaves, and its end is awaited. */
        return STEP_none;
    }
}

/* Whether the new copy has been ready for the time of `monitor`, or has done its work. */
static bool new_copy_passed(const struct look *l) {
    if (l->slot->result == SLOT_FINISHED || l->slot->rested) return true;
    return slot_copy_phase(l->slot) == SLOT_SERVING &&
           l->now >= time_add(l->slot->ready_ms, service_rollout(l->state, l->service)->monitor_ms);
}

/* The wait for a lock is no fault of the version, so it does not count. */
static uint64_t deadline_ms(const struct state *state, const struct slot *slot) {
    bool waited = slot->replace_ms < state->locks_from_ms && state_version(state, slot->version)->policy.lease_ms;
    return time_add(waited ? state->locks_from_ms : slot->replace_ms,
                    service_rollout(state, state_service(state, slot->service))->deadline_ms);
}

static bool deadline_over(const struct look *l) {
    if (slot_phase(l->slot) == SLOT_GAP && slot_lock(l->state, l->slot)) return false;
    return l->now >= deadline_ms(l->state, l->slot);
}

static bool new_copy_overdue(const struct look *l) {
    if (l->slot->move_for || l->slot->rested || service_keeps_versions(l->state, l->service)) return false;
    if (service_rollout(l->state, l->service)->retries) return false;
    if (l->service->phase != SERVICE_UPDATING || l->slot->ready_ms || l->slot->result == SLOT_FINISHED) return false;
    if (copy_halts(l->state, state_task(l->state, l->slot->task))) return false; /* no fault of the version */
    return deadline_over(l);
}

static bool writes_alone(const struct look *l) {
    return state_keeps_volumes(l->state) && slot_writes_alone(l->state, l->slot);
}

static bool runs_alone(const struct look *l) {
    return writes_alone(l) || slot_exclusive(l->state, l->slot);
}

static bool stops_first(const struct look *l) {
    return service_pace(l->state, l->service).stop_first || runs_alone(l);
}

/* Whether the copy was to leave a machine that is no longer being drained, or on which nobody waits for room. */
static bool drain_called_off(const struct look *l) {
    const struct slot *slot = l->slot;
    if (slot->room_for && slot_awaits_room(l->state, state_slot(l->state, slot->room_for))) return false;
    return slot->old_version == slot->version && lives_on(l, slot->old_task) &&
           !on_drained_machine(l, slot->old_task) && !goes_with_host(l, slot->old_task);
}

/* Whether a rollback or a paused update gets no new copy going, while the old one should leave its machine. */
static bool old_copy_must_move(const struct look *l) {
    const struct slot *slot = l->slot;
    if (state_config(l->state)->level < 2 || l->service->phase == SERVICE_UPDATING) return false;
    return l->phase == SLOT_OLD_ALONE && slot->old_version != slot->version && on_drained_machine(l, slot->old_task) &&
           (slot->not_before_ms || slot->result != SLOT_OPEN || deadline_over(l));
}

static enum step old_serves_step(const struct look *l) {
    const struct slot *slot = l->slot;
    bool overdue = new_copy_overdue(l);
    if (overdue && writes_alone(l))
        return STEP_time_out; /* The planner has not withdrawn a copy without a successor. */
    if (l->phase == SLOT_OLD_ALONE && drain_called_off(l)) return STEP_undo;
    /* A count that has changed since the replacement began may need the old copy now. */
    bool spared = !runs_alone(l) && !slot_may_stop_first(l->state, slot);
    if (new_copy_passed(l) || (stops_first(l) && !spared)) return STEP_withdraw;
    if (task_volume_moves(l->state, state_task(l->state, slot->old_task), slot->old_version)) return STEP_withdraw;
    /* Both copies may be unhealthy only because the service that waits for this room is down. */
    if (slot->room_for && slot->task && !slot_copy_ready(l->state, slot, true)) return STEP_withdraw;
    if (old_copy_must_move(l)) return STEP_move;
    return overdue ? STEP_time_out : launch_step(l);
}

/* In a rollback or drain, an unhealthy copy blocks further replacements to protect the other copies. The last copy of a
 * rollback has no others to protect. */
static enum step old_ended_step(const struct look *l) {
    bool last = l->service->phase == SERVICE_ROLLING_BACK && all_slots_updated(l->state, l->service);
    /* Its host may stay off for long. As an empty slot it holds up no update meanwhile. */
    bool halted = l->phase == SLOT_GAP && l->service->phase == SERVICE_STEADY &&
                  copy_halts(l->state, slot_end(l->state, l->slot, 0));
    if (last || halted || new_copy_passed(l)) return STEP_finish;
    return new_copy_overdue(l) ? STEP_time_out : launch_step(l);
}

/* Whether a move gets no copy of its own version going, so that the wanted version is tried. */
static bool move_gives_way(const struct look *l) {
    const struct slot *slot = l->slot;
    if (!slot->move_for || slot->task || slot->version == l->service->version) return false;
    return !new_copy_passed(l) && move_may_update(l) && !service_keeps_versions(l->state, l->service) &&
           (slot->not_before_ms ? l->now >= slot->not_before_ms : deadline_over(l));
}

static uint64_t cure_ms(const struct state *state, const struct slot *slot) {
    return time_add(slot->spent_ms, restart_delay_ms(&state_version(state, slot->version)->policy, slot->failures));
}

/* In an outage only one copy is replaced, until one of its successors is healthy. It also spends the delay before its
 * restart alive. So all copies run when the cause goes, and serve after their next check. */
static bool cure_due(const struct look *l) {
    const struct slot *slot = l->slot;
    if (!slot->spent_ms || slot->stop_ms || !lives_on(l, slot->task)) return false;
    if (slot->replace_ms) return true; /* `parallelism` bounds these, and an update awaits the verdict */
    if (l->now < l->service->calm_ms) return false;
    if (!service_in_outage(l->service)) return true;
    const struct slot *holder = service_turn_holder(l->state, l->service);
    if (l->service->counts.ailing > 1 && !slot_restarts(l->state, slot, SLOT_FAILED)) return false;
    return (!holder || holder == slot) && l->now >= cure_ms(l->state, slot);
}

/* Slots with a copy try the new version first. An empty slot that finds no machine would fail a good update. */
static enum step vacant_step(const struct look *l) {
    if (!l->outdated) return launch_step(l);
    const struct rollout *rollout = service_rollout(l->state, l->service);
    if (l->service->proven || rollout->retries) return STEP_retarget;
    bool tries =
        rollout->by_share || l->phase == SLOT_ENDED || l->slot->failures || map_count(&l->service->machines) == 0;
    return tries && may_begin(l) ? STEP_begin : launch_step(l);
}

static enum step occupied_step(const struct look *l) {
    /* Such a copy serves nobody any more, so it need not wait for its turn. */
    if (l->service->phase == SERVICE_STEADY && goes_with_host(l, l->slot->task)) return STEP_begin;
    if (l->phase == SLOT_SERVING && service_pace(l->state, l->service).stop_first &&
        !keeps_enough(l->state, l->service, 1))
        return STEP_none;
    bool drained = on_drained_machine(l, l->slot->task);
    if ((l->outdated || (drained && !is_rolling(l->service))) && may_begin(l)) return STEP_begin;
    bool worth_it = l->phase == SLOT_SERVING || !l->outdated;
    return drained && worth_it && may_move(l->state, l->service) ? STEP_move : STEP_none;
}

/* An unreachable copy is lost only with the launch of its replacement, unless it holds something up. */
static enum step unreachable_step(const struct look *l) {
    const struct slot *slot = l->slot;
    bool restarts = slot_restarts(l->state, slot, SLOT_LOST);
    if (at_home(l, copy_unreachable(l->state, slot->task) ? slot->task : slot->old_task)) return STEP_none;
    if (phase_replaces(l->phase) || l->phase == SLOT_LEAVING) return STEP_give_up;
    if (l->service->job && !restarts) return l->service->open > 1 ? STEP_give_up : STEP_none;
    if (l->outdated) return STEP_give_up;
    if (slot_locked(l->state, slot, l->now)) return STEP_none; /* it is lost when its lease has ended */
    return restarts && l->now >= slot_stand_in_ms(l->state, slot) ? STEP_launch : STEP_none;
}

static bool pin_due(const struct look *l) {
    const struct slot *slot = l->slot;
    if (slot->pinned || !l->state->volumes_since) return false;
    const struct task *last = state_task(l->state, slot->task       ? slot->task
                                                   : slot->old_task ? slot->old_task
                                                                    : slot->end0);
    const struct version *old = state_version(l->state, slot->old_version);
    return last && task_predates_volumes(l->state, last) &&
           (state_version(l->state, slot->version)->policy.writes || (old && old->policy.writes));
}

/* A run is not cut short. A reader follows a volume only to a machine that answers, and not because of an upgrade. */
static bool vacate_due(const struct look *l) {
    const struct slot *slot = l->slot;
    if (state_volume_count(l->state) == 0 || l->service->job || slot->stop_ms || !lives_on(l, slot->task)) return false;
    const struct task *task = state_task(l->state, slot->task);
    if (task_volume_moves(l->state, task, slot->version)) return true;
    if (task_volume_abandoned(l->state, task, state_version(l->state, slot->version))) return true;
    const struct home home = slot_home(l->state, slot);
    if (home.kind != HOME_AT || (home.agent && home.agent->number == task->agent)) return false;
    return home.claimed || (home.agent && home.agent->status == AGENT_ACTIVE && !task_predates_volumes(l->state, task));
}

bool slot_may_vacate(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    return state_version(state, service->version)->parsed->global && !slot->replace_ms && !slot->stop_ms &&
           lives_on(&(struct look){.state = state}, slot->task) && !copy_unreachable(state, slot->task) &&
           state_agent(state, state_task(state, slot->task)->agent)->status == AGENT_ACTIVE;
}

bool slot_may_release(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    if (state_config(state)->level < SLOT_RELEASE_LEVEL || slot_phase(slot) != SLOT_GAP || !service->counts.ready)
        return false;
    const struct task *last = slot_end(state, slot, 0);
    const struct agent *agent = last ? state_agent(state, last->agent) : NULL;
    return state_version(state, service->version)->parsed->global && last && (!agent || agent->status != AGENT_ACTIVE);
}

/* Any key of `update_config` keeps the pace that it had in earlier releases. */
bool slot_may_switch(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const struct look l = {.state = state, .service = service, .slot = slot};
    if (state_config(state)->level < EARLY_SWITCH_LEVEL) return false;
    if (service->phase != SERVICE_UPDATING || !service->proven) return false;
    if (slot_phase(slot) != SLOT_BOTH_SERVE || slot->move_for || slot->version != service->version) return false;
    return !state_version(state, slot->version)->parsed->update && !stops_first(&l);
}

/* A restore stops the slot's tasks, and suspends everything else, including the deadline of an update. */
static enum step held_step(const struct slot *slot) {
    if (slot->task && !slot->stop_ms) return STEP_vacate;
    return slot->old_task && !slot->old_stop_ms ? STEP_withdraw : STEP_none;
}

enum step slot_step(const struct state *state, const struct slot *slot, uint64_t cluster_ms) {
    const struct service *service = state_service(state, slot->service);
    const struct look l = {.state = state,
                           .service = service,
                           .slot = slot,
                           .phase = slot_phase(slot),
                           .now = slot_time(cluster_ms),
                           .outdated = slot->version != service->version && !service_keeps_versions(state, service) &&
                                       slot->move_for != service->version};
    if (pin_due(&l)) return STEP_pin;
    if (kill_due(&l, slot->task, slot->stop_ms) || kill_due(&l, slot->old_task, slot->old_stop_ms)) return STEP_kill;
    if (!slot_wanted(service, slot)) return unwanted_step(&l);
    if (slot_is_held(state, slot)) return held_step(slot);
    if (copy_unreachable(state, slot->task) || copy_unreachable(state, slot->old_task)) return unreachable_step(&l);
    if (vacate_due(&l)) return STEP_vacate;
    if (service->job) return run_step(&l);
    if (l.outdated && phase_replaces(l.phase)) return overtaken_step(&l);
    if (cure_due(&l)) return STEP_cure;
    if (move_gives_way(&l)) return STEP_retarget;
    switch (l.phase) {
    case SLOT_EMPTY:
    case SLOT_ENDED:
        return vacant_step(&l);
    case SLOT_STARTING:
    case SLOT_SERVING:
        return occupied_step(&l);
    case SLOT_OLD_ALONE:
    case SLOT_NEW_STARTS:
    case SLOT_BOTH_SERVE:
    case SLOT_NEW_LEAVES:
        return old_serves_step(&l);
    case SLOT_OLD_LEAVES:
        return stops_first(&l) ? STEP_none : launch_step(&l);
    case SLOT_GAP:
    case SLOT_NEW_ALONE:
        return old_ended_step(&l);
    case SLOT_LEAVING:
    case SLOT_HANDED_OVER:
        break;
    }
    return STEP_none;
}

/* ---- a service ---- */

/* A service drops only its last slot, so its indexes have no gaps. A job keeps its newest run, because the next run's
 * index follows from it. */
const struct slot *service_spare_slot(const struct state *state, const struct service *service) {
    const struct slot *last = service_slot_last(service);
    if (!last) return NULL;
    if (service->removed || (!service->job && slot_position(last) > service->count))
        return last->task || last->old_task ? NULL : last;
    if (!service->job || service->slot_count - service->open <= state_version(state, service->version)->policy.keep)
        return NULL;
    const struct slot *ran = last; /* skipped runs must not push out the last result and its output */
    while (ran && (ran->result == SLOT_OPEN || ran->attempt == 0))
        ran = service_slot_before(service, ran);
    for (const struct slot *run = NULL; (run = service_slot_after(service, run)) != last;)
        if (run->result != SLOT_OPEN && run != ran) return run;
    return NULL;
}

const char *slots_growth_refusal(const struct state *state, uint64_t count) {
    if (state_slot_count(state) + count > STATE_SLOTS_MAX)
        return "The cluster has 1,000,000 copies and runs: scale services down, or let jobs keep fewer runs";
    return growth_refusal(state, NULL, count * bounds_count(RECORD_SLOT, 1));
}

const char *slot_growth_refusal(const struct state *state) {
    return slots_growth_refusal(state, 1);
}

/* Returns how long after its last progress a job that runs once is removed, or UINT64_MAX. */
static uint64_t job_kept_ms(const struct state *state, const struct service *job) {
    const struct slot *run = service_slot_last(job);
    const Conclave__Services__OneOff *one_off = state_version(state, job->version)->parsed->one_off;
    if (!one_off || (one_off->kept && job->open == 0)) return JOB_ONCE_KEPT_MS;
    return job->open == 0 ? ONE_OFF_KEPT_MS : run && !run->task ? ONE_OFF_WAIT_MS : UINT64_MAX;
}

enum step service_step(const struct state *state, const struct service *service, uint64_t cluster_ms) {
    if (service_spare_slot(state, service)) return STEP_shrink;
    if (service->removed) return service->slot_count == 0 ? STEP_forget : STEP_none;
    const struct version *wanted = state_version(state, service->version);
    if (version_held(wanted) && !service->stopped && order_clears(state, wanted)) return STEP_clear;
    if (service->job) {
        bool once = !wanted->parsed->schedule->cron && !spec_is_awaited(wanted->parsed) && !spec_is_off(wanted->parsed);
        bool idle = service->open == 0 || wanted->parsed->one_off;
        bool over = once && idle && cluster_ms >= time_add(service->progress_ms, job_kept_ms(state, service));
        return over ? STEP_expire : STEP_none;
    }
    bool grows = !service->stopped && service->slot_count < service->count && !slot_growth_refusal(state);
    /* From level 2 on, an update does not wait for the slots of copies that have no capacity. */
    if (service_rolled_out(state, service) && (!grows || state_config(state)->level >= 2)) return STEP_complete;
    return grows ? STEP_grow : STEP_none;
}

/* ---- what a step waits for ---- */

bool service_may_begin(const struct state *state, const struct service *service, uint64_t cluster_ms) {
    return may_begin(&(struct look){.state = state, .service = service, .now = slot_time(cluster_ms)});
}

uint32_t service_gates(const struct state *state, const struct service *service, uint64_t cluster_ms) {
    bool outage = service_in_outage(service);
    const bool open[] = {state_config(state)->level >= 2,           may_move(state, service),
                         slot_time(cluster_ms) >= service->calm_ms, !outage,
                         !outage || service->counts.ailing == 1,    !outage || !service_turn_holder(state, service)};
    uint32_t gates = 0;
    for (unsigned i = 0; i < sizeof open / sizeof *open; i++)
        gates |= (uint32_t)open[i] << i;
    return gates;
}

bool slot_awaits_turn(const struct state *state, const struct slot *slot) {
    const struct look l = {.state = state, .service = state_service(state, slot->service), .slot = slot};
    if (l.service->job) return slot->result == SLOT_OPEN;
    if (!slot_wanted(l.service, slot)) return false;
    if (slot->replace_ms) return slot->move_for && slot->version != l.service->version;
    return slot->version != l.service->version || on_drained_machine(&l, slot->task);
}

static uint64_t sooner(uint64_t next_ms, uint64_t at_ms, uint64_t now_ms) {
    return at_ms > now_ms && at_ms < next_ms ? at_ms : next_ms;
}

uint64_t slot_next_ms(const struct state *state, const struct slot *slot, uint64_t cluster_ms) {
    uint64_t now = slot_time(cluster_ms), next = sooner(UINT64_MAX, slot->not_before_ms, now);
    next = sooner(sooner(next, slot->stop_ms, now), slot->old_stop_ms, now);
    next = sooner(next, slot_stand_in_ms(state, slot), now);
    if (slot->spent_ms) next = sooner(next, cure_ms(state, slot), now);
    if (!slot->replace_ms) return next;
    const struct rollout *rollout = service_rollout(state, state_service(state, slot->service));
    if (slot->ready_ms) return sooner(next, time_add(slot->ready_ms, rollout->monitor_ms), now);
    return sooner(next, deadline_ms(state, slot), now);
}

uint64_t service_next_ms(const struct state *state, const struct service *service, uint64_t cluster_ms) {
    uint64_t next = sooner(UINT64_MAX, service->calm_ms, cluster_ms);
    if (!service->job && !service->progress_ms) return next;
    uint64_t pause_ms = service->job ? job_kept_ms(state, service) : service_rollout(state, service)->delay_ms;
    return sooner(next, time_add(service->progress_ms, pause_ms), cluster_ms);
}
