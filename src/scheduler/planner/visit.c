/* SPDX-License-Identifier: Apache-2.0
 * One visit of a service: it looks at the slots that are due, and proposes their steps in one command. Each slot then
 * waits for something that will have it looked at again: a change, a time, its turn, or a machine. */
#include "base/check.h"
#include "scheduler/planner/job_clock.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/waits/port_wait.h"
#include "scheduler/planner/global.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/waits/push_wait.h"
#include "scheduler/planner/waits/snapshot_wait.h"
#include "scheduler/planner/relief.h"
#include "scheduler/planner/room_handover.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/points/migrations.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/shutdown.h"
#include "wire/resources_reserved.h"

#define VISIT_SLOTS    1000
#define WAITING_SLOTS  1000 /* of one service, while the cluster has few slots; else those of one step */
#define WORK_DUE       10
#define PROBED_MAX     8     /* machines that one call of all_machines_away looks at */
#define ZONE_LOOK_MS   60000 /* due times are recomputed at this interval, because tzdata may have changed */
#define LAST_SECOND_MS 50    /* between two looks in the second before a run is due */
#define WALL_LOOK_MS   1000  /* the wall clock may jump */

struct visit {
    struct planner *planner;
    const struct state *state;
    const struct service *service;
    struct service_note *note;
    unsigned looked, step_count;
    uint32_t replacing; /* with those that this visit begins */
    bool claims;        /* a step gives a slot its claims */
    bool polls;         /* the slot that is looked at has to be looked at again soon */
    uint64_t probed;    /* the version and the window for which has_nowhere_to_go has asked the pool, and its answer */
    uint64_t probed_ms;
    bool has_place, awaits_push;
    struct route_check routes;
    struct bits stepping;       /* slots that are looked at again when the steps are applied */
    Conclave__Log__Step *steps; /* space for SERVICE_STEP_SLOTS */
};

static uint32_t places_of(const struct visit *v, uint32_t agent) {
    return v->planner->view.places(v->planner->view.ctx, agent);
}

static uint64_t mono_of(const struct planner *p, uint64_t cluster_ms) {
    return cluster_ms == UINT64_MAX ? cluster_ms : time_add(p->now.mono_ms, cluster_ms - p->now.cluster_ms);
}

static uint64_t sooner(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* ---- commands ---- */

static void step_add(struct visit *v, enum step what, const struct slot *slot) {
    CHECK(v->step_count < SERVICE_STEP_SLOTS);
    Conclave__Log__Step *step = &v->steps[v->step_count++];
    conclave__log__step__init(step);
    step->what = (char *)step_name(what);
    step->has_slot = slot != NULL;
    step->slot = slot ? slot->number : 0;
    if (slot) (void)bits_add(&v->stepping, slot->number);
}

static void steps_propose(struct visit *v) {
    Conclave__Log__Step *steps[SERVICE_STEP_SLOTS];
    size_t count = v->step_count;
    if (count == 0) return;
    for (size_t i = 0; i < count; i++)
        steps[i] = &v->steps[i];
    (void)planner_propose(v->planner, v->note,
                          COMMAND(service_step, .name = v->service->name, .revision = v->service->revision,
                                  .n_steps = count, .steps = steps),
                          (struct planner_ticket){.claims = v->claims});
    bits_add_all(&v->note->changed, &v->stepping); /* a step that is no longer due changes nothing */
    bits_clear(&v->stepping);
    v->step_count = 0;
    v->claims = false;
}

/* ---- launches ---- */

/* Whether the slot's next copy fits the agent after the old one and any that can be evicted have ended. */
static bool fits_after_all(const struct visit *v, const struct slot *slot, const struct agent *agent,
                           struct placement why) {
    const struct task *old = state_task(v->state, slot->old_task);
    if (why.misfit != MISFIT_FULL || !agent) return why.misfit == MISFIT_NONE;
    return pool_could_preempt(v->planner->view.pool, v->service->framework,
                              &state_version(v->state, slot->version)->policy.need, agent->number,
                              old && old->agent == agent->number ? old : NULL);
}

static void judgement_count(const struct visit *v, const struct slot *slot) {
    v->planner->work -= WORK_MACHINE * (int64_t)judgement_weight(state_version(v->state, slot->version)->parsed);
}

static bool fits_in_old_place(const struct visit *v, const struct slot *slot) {
    const struct task *old = slot->old_stop_ms ? NULL : state_task(v->state, slot->old_task);
    if (!old || placement_flees(v->state, slot)) return false;
    judgement_count(v, slot);
    const struct agent *agent = state_agent(v->state, old->agent);
    const struct version *version = state_version(v->state, slot->version);
    bool ready = relief_agent_ready(&v->planner->view, slot, old->agent);
    return fits_after_all(v, slot, agent, placement_judge(v->state, version, agent, ready, old));
}

static bool home_takes(struct visit *v, const struct slot *slot, const struct home *home) {
    if (home->kind != HOME_AT) return false;
    bool ready = home->agent && relief_agent_ready(&v->planner->view, slot, home->agent->number);
    judgement_count(v, slot);
    const struct placement why = placement_at_home(v->state, slot, home, ready);
    if (fits_after_all(v, slot, home->agent, why)) return true;
    if (why.misfit == MISFIT_FULL) room_request_for_update(v->planner, v->note, slot);
    return false;
}

/* Whether the new copy could start if the old one ended first, in its place or in its part of the role's limit. */
static bool old_is_in_the_way(const struct visit *v, const struct slot *slot, bool has_home) {
    const struct resources *need = &state_version(v->state, slot->version)->policy.need.amounts;
    const struct task *old = state_task(v->state, slot->old_task);
    if (!quota_breach(v->state, task_role(old), need, NULL).role) return fits_in_old_place(v, slot);
    struct resources freed = task_resources(old);
    bool helps = state_agent(v->state, old->agent)->status == AGENT_ACTIVE &&
                 (!quota_breach(v->state, task_role(old), need, &freed).role || resources_have_reserved(&freed));
    resources_done(&freed);
    return helps && (fits_in_old_place(v, slot) || (!has_home && want_probe(v->planner, v->note, slot)));
}

/* Has the slot wait for a machine. Its old copy frees resources if the new one cannot start otherwise. */
static enum step machine_await(struct visit *v, const struct slot *slot, const struct agent *home) {
    struct planner *p = v->planner;
    const struct slot_note *displaced = slot->room_for ? slab_get(&p->slots, slot->number) : NULL;
    bool parked = want_join(p, v->note, slot, home, displaced ? displaced->displaced_to : pull_agent(p, v->note, slot));
    if (!slot->old_task || slot->old_stop_ms) return STEP_launch;
    v->polls = true;
    if (!slot_may_stop_first(v->state, slot)) return STEP_launch;
    struct slot_note *own = slot_note_make(p, slot->service, slot->number);
    if (!own->waiting_ms) own->waiting_ms = p->now.mono_ms;
    bool patient = p->now.mono_ms < own->waiting_ms + PLANNER_PATIENCE_MS;
    return !patient && parked && old_is_in_the_way(v, slot, home != NULL) ? STEP_make_room : STEP_launch;
}

/* Returns STEP_launch if the slot now waits in the pool. Below feature level 2, a launch is due while the old copy
 * still writes, and only the planner holds it back. */
static enum step launch_plan(struct visit *v, const struct slot *slot) {
    const struct planner_now *now = &v->planner->now;
    if (now->agents_return || want_awaits_digest(v->planner, v->note, slot)) return STEP_none;
    if (slot_awaited_migration(v->state, slot)) return STEP_none;
    if (!want_has(v->planner, v->note, slot->number) && cold_start_holds(v->planner, v->note, slot)) return STEP_none;
    if (state_version(v->state, slot->version)->policy.counts && !v->note->counted) return STEP_none;
    if (!policy_has_home(&state_version(v->state, slot->version)->policy))
        return machine_await(v, slot, slot_overlap_agent(v->state, slot));
    const struct home home = placement_home(v->state, slot);
    if (slot->old_task && slot_writes_alone(v->state, slot))
        return !slot->old_stop_ms && (home.kind == HOME_ANY || home_takes(v, slot, &home)) ? STEP_make_room : STEP_none;
    if (!home.claimed && (now->volumes_unknown || v->claims || v->note->claiming)) return STEP_none;
    if (home.kind == HOME_ANY) {
        v->polls |= now->volumes_lost;
        return now->volumes_lost ? STEP_none : machine_await(v, slot, NULL);
    }
    v->polls |= stranded_help(v->planner, v->note, slot, &home);
    return home.kind == HOME_AT && home.agent ? machine_await(v, slot, home.agent) : STEP_none;
}

/* ---- what only the leader knows ---- */

/* Whether a step would end a copy whose successor could not start, or take a copy away from its volume. */
static bool home_holds(struct visit *v, const struct slot *slot, enum step step) {
    const struct state *state = v->state;
    if (step != STEP_withdraw && step != STEP_begin && step != STEP_give_up) return false;
    const struct home home = placement_home(state, slot);
    if (home.kind == HOME_ANY) return false;
    if (step == STEP_withdraw)
        return !slot->task && !task_volume_moves(state, state_task(state, slot->old_task), slot->old_version) &&
               !home_takes(v, slot, &home);
    if (state_keeps_volumes(state)) return false; /* slot_step has seen to the other two */
    return step == STEP_give_up || slot->version == v->service->version || v->service->phase == SERVICE_PAUSED;
}

/* Notes that the machine of a new copy is silent. An agent that is on its way to a new leader does not count. */
static void silence_note(struct visit *v, const struct slot *slot) {
    struct planner *p = v->planner;
    const struct task *task = slot->replace_ms && !slot->ready_ms ? state_task(v->state, slot->task) : NULL;
    v->polls |= task != NULL;
    if (!task || p->now.agents_return || p->view.linked(p->view.ctx, task->agent)) return;
    uint64_t *silent_ms = slab_get(&p->silent, task->agent);
    *(silent_ms ? silent_ms : (uint64_t *)slab_put(&p->silent, task->agent)) = p->now.mono_ms;
}

/* A silent machine says nothing about a version. If it is lost, the copy starts elsewhere. If it returns, its agent
 * needs time to check the copy and to report it. */
static bool verdict_missing(const struct visit *v, const struct slot *slot) {
    const struct planner *p = v->planner;
    const struct task *task = state_task(v->state, slot->task);
    if (!task) return false;
    const uint64_t *silent_ms = slab_get(&p->silent, task->agent);
    return !p->view.linked(p->view.ctx, task->agent) || (silent_ms && p->now.mono_ms < *silent_ms + PLANNER_RETURN_MS);
}

/* Whether no machine could take the successor of the slot's copy. One search serves the whole visit. */
static bool has_nowhere_to_go(struct visit *v, const struct slot *slot) {
    uint64_t flees_ms = placement_flees(v->state, slot);
    if (v->probed != slot->version || v->probed_ms != flees_ms) {
        v->has_place = want_probe(v->planner, v->note, slot);
        v->planner->work -= VISIT_SLOTS;
    }
    v->probed = slot->version;
    v->probed_ms = flees_ms;
    return !v->has_place;
}

/* A copy is given up only when some machine could go on in its place. */
static bool all_machines_away(struct visit *v, const struct slot *slot) {
    struct planner *p = v->planner;
    const struct task *copy =
        state_task(v->state, copy_unreachable(v->state, slot->task) ? slot->task : slot->old_task);
    for (unsigned n = 0; n < PROBED_MAX; n++, p->work--) {
        const struct agent *agent = state_agent_next(v->state, p->probed);
        if (agent && agent->status == AGENT_ACTIVE && places_of(v, agent->number) > 0 &&
            !placement_awaits_return(v->state, copy, agent, p->now.cluster_ms))
            return false;
        p->probed = agent ? agent->number : 0;
    }
    return true;
}

/* No copy is ended for a successor that could not get its secrets, and none is launched only to fail. */
static bool key_missing(const struct visit *v, const struct slot *slot, enum step step) {
    bool takes_wanted = step == STEP_begin && !service_keeps_versions(v->state, v->service);
    const struct version *next = state_version(v->state, takes_wanted ? v->service->version : slot->version);
    if (step != STEP_begin && step != STEP_move && step != STEP_launch) return false;
    return (spec_secret(next->parsed, 0) || next->parsed->pull_secret) &&
           !v->planner->view.opens(v->planner->view.ctx, next);
}

static bool step_waits(struct visit *v, const struct slot *slot, enum step step) {
    if (home_holds(v, slot, step)) return true;
    if (step == STEP_withdraw && room_handover_holds(v->planner, slot)) return true;
    if (step == STEP_begin && relief_goes_first(&v->planner->view, slot, v->planner->now.cluster_ms)) return true;
    if (step == STEP_retire)
        return (slot->task || slot->old_task) &&
               (end_holds(v->planner, v->service) || handover_holds(v->planner, v->note, v->service));
    if (step == STEP_cure) return snapshot_delays_cure(v->state, slot, &v->planner->now);
    if (step == STEP_give_up) return all_machines_away(v, slot);
    if (step == STEP_time_out) return verdict_missing(v, slot);
    /* A copy that cannot leave before its maintenance must not take the turn of one that can. */
    bool moves = step == STEP_move ||
                 (step == STEP_begin && (slot->version == v->service->version || v->service->phase == SERVICE_PAUSED));
    if (moves && slot->task && placement_flees(v->state, slot)) return has_nowhere_to_go(v, slot);
    /* A drain does not stop a copy first while its successor would have to wait. */
    return step == STEP_withdraw && !slot->task && slot->old_version == slot->version && has_nowhere_to_go(v, slot);
}

/* ---- slots ---- */

static bool may_begin_more(const struct visit *v) {
    return v->replacing < service_pace(v->state, v->service).parallelism;
}

/* Returns the step that is to be proposed for the slot; STEP_launch if it waits in the pool. */
static enum step slot_plan(struct visit *v, const struct slot *slot) {
    enum step due = slot_step(v->state, slot, v->planner->now.cluster_ms);
    const enum drain_verdict drain = drain_wait_judge(v->planner, slot, &v->routes);
    v->polls |= drain != DRAIN_FREE;
    if (due == STEP_kill && drain == DRAIN_DELAYS) return STEP_none;
    if (due != STEP_retire && slot_is_held(v->state, slot)) return due;
    if (due == STEP_launch && slot_is_withheld(v->state, slot)) return STEP_none;
    if (due == STEP_none && slot_may_switch(v->state, slot)) return early_switch_step(v->state, slot);
    silence_note(v, slot);
    /* A lock may become free without a change of the slot. */
    v->polls |= !slot->task && slot->result == SLOT_OPEN && slot_locked(v->state, slot, v->planner->now.cluster_ms);
    enum step step = global_step(v->planner, v->note, slot, due);
    v->polls |= step != due || global_keeps_last_proxy(v->state, slot);
    if (step != due) return step;
    /* A copy that goes down with its host serves nobody any more, so it need not wait for its turn. */
    bool halts = v->service->phase == SERVICE_STEADY && copy_halts(v->state, state_task(v->state, slot->task));
    if (due == STEP_begin && !may_begin_more(v) && !halts) {
        /* Once the others have begun, it needs a launch, or may move. */
        const struct task *copy = state_task(v->state, slot->task);
        const struct agent *agent = copy ? state_agent(v->state, copy->agent) : NULL;
        if (!agent || agent_drains(agent) || agent->vacating) (void)bits_add(&v->stepping, slot->number);
        return STEP_none;
    }
    if (due == STEP_retire && surplus_holds(v->state, v->note, slot)) return STEP_none;
    /* The last slots of a rollback finish as soon as all others have begun. */
    v->polls |= v->service->phase == SERVICE_ROLLING_BACK && slot->replace_ms && !slot->old_task;
    if (key_missing(v, slot, due) || (v->awaits_push && push_wait_delays(v->state, slot, due)))
        step = STEP_none;
    else if (due == STEP_launch)
        step = launch_plan(v, slot);
    else if (step_waits(v, slot, due))
        step = STEP_none;
    if (pull_holds(v->planner, v->note, slot, step)) {
        v->polls = true;
        return step == STEP_make_room ? STEP_launch : STEP_none; /* Another machine may become free meanwhile. */
    }
    v->polls |= step == STEP_none && due != STEP_none;
    return step;
}

static void slot_look(struct visit *v, uint64_t number) {
    struct planner *p = v->planner;
    const struct slot *slot = state_slot(v->state, number);
    v->looked++;
    p->work--;
    (void)bits_drop(&v->note->changed, number);
    if (bits_has(&v->stepping, number) || bits_has(&v->note->launching, number)) return;
    v->polls = pull_follow(p, v->note, number);
    reservation_follow(p, number);
    zone_slot_follow(p, v->note, number);
    group_slot_follow(p, v->note, number);
    enum step step = slot ? slot_plan(v, slot) : STEP_none;
    if (step != STEP_launch) want_leave(p, v->note, number);
    if (step != STEP_launch && step != STEP_none) step_add(v, step, slot);
    v->replacing += step == STEP_begin;
    v->claims |= step == STEP_pin;
    if (slot && slot_awaits_turn(v->state, slot))
        (void)bits_add(&v->note->queued, number);
    else
        (void)bits_drop(&v->note->queued, number);
    uint64_t next_ms = slot ? mono_of(p, slot_next_ms(v->state, slot, p->now.cluster_ms)) : UINT64_MAX;
    slot_remind(p, v->note->number, number, v->polls ? sooner(next_ms, p->now.mono_ms + POLL_MS) : next_ms);
}

static bool command_has_space(const struct visit *v) {
    return v->looked < VISIT_SLOTS && v->step_count < SERVICE_STEP_SLOTS;
}

static void queued_look(struct visit *v) {
    struct service_note *note = v->note;
    bool open = v->service->job || service_may_begin(v->state, v->service, v->planner->now.cluster_ms);
    while (note->turns > 0 && command_has_space(v) && v->looked < VISIT_SLOTS / 2) {
        if (!open || (!v->service->job && !may_begin_more(v))) {
            note->turns = 0;
            note->turn_at = 0;
            return;
        }
        note->turn_at = bits_next(&note->queued, note->turn_at);
        if (note->turn_at)
            slot_look(v, note->turn_at);
        else
            note->turns--;
    }
}

/* A slot that was dropped was the last of its service, or an old run, so the walk begins anew without much loss. */
static void slots_walk(struct visit *v) {
    struct service_note *note = v->note;
    const struct slot *slot = state_slot(v->state, note->walked);
    while (note->walking && command_has_space(v)) {
        slot = service_slot_after(v->service, slot);
        note->walking = slot != NULL;
        note->walked = slot ? slot->number : 0;
        note->counted |= !slot;
        if (slot) slot_look(v, slot->number);
    }
}

/* ---- the service ---- */

/* Returns when the job has to be visited again. */
static uint64_t job_plan(struct visit *v) {
    struct planner *p = v->planner;
    const struct service *job = v->service;
    const Conclave__Services__Schedule *schedule = state_version(v->state, job->version)->parsed->schedule;
    const struct zone *zone = NULL;
    struct cron cron;
    struct job_due due;
    if (!schedule->cron || job->stopped) return UINT64_MAX;
    uint64_t next_ms = p->now.mono_ms + (job->next_due > p->now.wall_s ? WALL_LOOK_MS : POLL_MS);
    if (job->next_due == p->now.wall_s + 1) next_ms = p->now.mono_ms + LAST_SECOND_MS;
    bool rewinds = state_config(v->state)->level >= JOB_REWIND_LEVEL && job_needs_rewind(job, p->now.wall_s);
    bool is_idle = !rewinds && job->next_due > p->now.wall_s && p->now.mono_ms < v->note->zone_ms;
    if (!p->now.clock_agreed || is_idle) return next_ms;
    p->work -= WORK_COMMAND;
    v->note->zone_ms = p->now.mono_ms + ZONE_LOOK_MS;
    if (cron_read(schedule->cron, &cron, NULL) || !p->view.zone(p->view.ctx, schedule->zone, &zone))
        return p->now.mono_ms + RETRY_MS;
    if (rewinds) {
        (void)planner_propose(p, v->note,
                              COMMAND(job_rewind, .name = job->name, .revision = job->revision,
                                      .if_due_after = job->due_after, .due_after = p->now.wall_s,
                                      .next_due = cron_next(&cron, zone, p->now.wall_s)),
                              (struct planner_ticket){0});
        return next_ms;
    }
    if (!job_clock(job, &cron, zone, p->now.wall_s, &due)) return next_ms;
    p->work -= WORK_DUE * (int64_t)due.command.missed;
    if (!due.command.label || !slot_growth_refusal(v->state))
        (void)planner_propose(p, v->note, COMMAND_OF(job_run, &due.command), (struct planner_ticket){0});
    return next_ms;
}

/* Copies that have no capacity are a number, so a service gets more slots only while few of its slots wait. But a
 * later slot may have a volume of its own to return to, and below level 2 an update ends only with all slots. */
static bool should_grow(const struct visit *v) {
    const struct service_note *note = v->note;
    if (v->planner->now.agents_return || note->walking || note->changed.count >= SERVICE_STEP_SLOTS) return false;
    uint64_t most = state_slot_count(v->state) < STATE_SLOTS_MAX / 10 ? WAITING_SLOTS : SERVICE_STEP_SLOTS;
    return wants_plain(note) < most || state_version(v->state, v->service->version)->policy.writes ||
           service_rolled_out(v->state, v->service);
}

/* Scales a global service to the machines that it may run on. */
static uint64_t global_plan(const struct visit *v) {
    const struct service *service = v->service;
    uint32_t count = service->count;
    uint64_t next_ms = census_take(v->planner, v->note, service, &count);
    if (count != service->count)
        (void)planner_propose(v->planner, v->note,
                              COMMAND(service_scale, .name = service->name, .count = count, .has_if_revision = true,
                                      .if_revision = service->revision),
                              (struct planner_ticket){0});
    return next_ms;
}

static void slots_visit(struct visit *v, bool grows) {
    struct planner *p = v->planner;
    struct service_note *note = v->note;
    uint64_t number, surplus_ms = surplus_judge(p, note, v->service, want_is_parked);
    uint32_t gates = service_gates(v->state, v->service, p->now.cluster_ms);
    if (gates & ~note->gates) walk_begin(p, note);
    note->gates = gates;
    v->awaits_push = push_wait_of(v->state, v->service, p->now.wall_s * 1000) != PUSH_NOT_AWAITED;
    queued_look(v);
    while (command_has_space(v) && v->looked < VISIT_SLOTS * 3 / 4 && (number = bits_next(&note->changed, 0)))
        slot_look(v, number);
    slots_walk(v);
    bool more = note->turns > 0 || note->changed.count > 0 || note->walking;
    steps_propose(v);
    if (grows && should_grow(v)) step_add(v, STEP_grow, NULL);
    steps_propose(v);
    uint64_t next_ms = sooner(surplus_ms, mono_of(p, service_next_ms(v->state, v->service, p->now.cluster_ms)));
    next_ms = sooner(next_ms, global_plan(v));
    if (v->service->job) next_ms = sooner(next_ms, job_plan(v));
    /* It waits for agents that return, for space in the state, or until tasks are evicted for the slots that it has. */
    bool waits = !grows || p->now.agents_return || pool_has_preemptibles(p->view.pool);
    bool lacks = !v->service->stopped && v->service->slot_count < v->service->count && waits;
    lacks |= !v->service->stopped && version_held(state_version(v->state, v->service->version)); /* or for others */
    if (wants_tidy(p, note, grows || more || v->probed) || lacks) next_ms = sooner(next_ms, p->now.mono_ms + POLL_MS);
    service_remind(p, note, next_ms);
    if (more && note->commands == 0) (void)bits_add(&p->due, note->number);
}

/* Releases a version that waits only for completed setup steps, or whose port wait is over, if apply does not
 * (order_clears). The put changes nothing else, and makes no stack revision because it has no source. */
static void release_plan(const struct visit *v) {
    const struct service *service = v->service;
    const struct version *wanted = state_version(v->state, service->version);
    if (service->stopped || v->note->commands > 0 || !version_held(wanted)) return;
    bool met = order_wait(v->state, wanted).state == ORDER_MET;
    if (met && port_wait_holds(v->planner, v->note, service)) return;
    if (!met && !port_wait_is_over(v->planner, v->note, service) && !port_wait_was_missed(v->planner, v->note, service))
        return;
    (void)planner_propose(v->planner, v->note,
                          COMMAND(service_put, .name = service->name, .spec = wanted->parsed, .has_no_deps = true,
                                  .no_deps = true, .has_if_revision = true, .if_revision = service->revision),
                          (struct planner_ticket){0});
}

void service_visit(struct planner *p, struct service_note *note, const struct service *service) {
    if (note->commands > 0) return;
    if (p->now.mono_ms < note->retry_ms) {
        service_remind(p, note, note->retry_ms);
        return;
    }
    Conclave__Log__Step steps[SERVICE_STEP_SLOTS];
    struct visit v = {.planner = p,
                      .state = p->view.state,
                      .service = service,
                      .note = note,
                      .replacing = service_turns_taken(service),
                      .steps = steps};
    note->retry_ms = 0;
    enum step step = service_step(v.state, service, p->now.cluster_ms);
    if (step == STEP_clear && port_wait_holds(p, note, service)) step = STEP_none;
    if (step == STEP_none || step == STEP_grow) {
        slots_visit(&v, step == STEP_grow);
        release_plan(&v);
        return;
    }
    if (step == STEP_forget && end_holds(p, service)) { /* The order may lead through it to others. */
        service_remind(p, note, p->now.mono_ms + POLL_MS);
        return;
    }
    step_add(&v, step, NULL);
    steps_propose(&v);
}
