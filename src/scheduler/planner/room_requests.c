/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/room_requests.h"

#include <string.h>

#include "scheduler/planner/displacement.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/standby_images.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/services/slot_phase.h"
#include "scheduler/state/services/status_labels.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/task_labels.h"

#define PATIENCE_MS    2000 /* Evictions, and an update that stops its own old copy, go first. */
#define REVIEW_MS      1000
#define LINGER_MS      5000 /* how long a reservation lasts while no move makes progress */
#define PLANS_MAX      3
#define RUN_JUDGEMENTS 1000 /* of machines, every POLL_MS. One plan may exceed this by its own limit. */
#define REVIEW_COST    32   /* The review of a service counts as this many judgements. */

struct review {
    struct planner *planner;
    const struct state *state;
    struct service_note *note;
    const struct service *service;
    const struct slot *slot;
    const struct agent *agent;
    int64_t budget;
};

void room_request_open(struct planner *p, struct service_note *note) {
    if (bits_has(&p->room_seekers, note->number)) return;
    (void)bits_add(&p->room_seekers, note->number);
    note->room.review_ms = p->now.mono_ms + PATIENCE_MS;
}

void room_request_for_update(struct planner *p, struct service_note *note, const struct slot *slot) {
    note->room.blocked_update = slot->number;
    room_request_open(p, note);
}

void room_request_fulfill(struct service_note *note, const struct slot *slot) {
    if (note->room.slot != slot->number || !note->room.agent) return;
    note->room.agent = 0;
    note->room.plans = 0;
}

/* ---- which copies may move ---- */

static bool writes_outside(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *mode = strrchr(spec->volumes[i], ':');
        if (!mode || strcmp(mode, ":ro") != 0) return true;
    }
    for (size_t i = 0; i < spec->n_parameters; i++)
        if (!strncmp(spec->parameters[i], "volume=", strlen("volume="))) return true;
    return false;
}

/* Clients may be configured with the address of the copy's machine. */
static bool has_fixed_address(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_port_names; i++)
        if (strchr(spec->port_names[i], ':')) return true;
    return spec->network_mode && !strcmp(spec->network_mode, "host");
}

/* Outside a stack, only a health check can tell when a replacement is listening. */
static bool has_unchecked_port(const Conclave__Services__Spec *spec) {
    return spec->n_port_names && !spec->stack && !spec->health && !spec->readiness;
}

/* This is stricter than the rule for a failover, which ends an outage of a service that was running. */
static bool must_stay(void *ctx, const struct slot *slot) {
    const struct review *r = ctx;
    const struct service *service = state_service(r->state, slot->service);
    const struct version *version = state_version(r->state, slot->version);
    const struct service_note *note = slab_get(&r->planner->services, service->number);
    if (service == r->service || service->framework != r->service->framework) return true;
    if (!note || note->commands || service->replacing || slot_phase(slot) != SLOT_SERVING) return true;
    if (service->replaced || version->policy.restart.condition == RESTART_NONE) return true;
    if (writes_outside(version->parsed) || has_fixed_address(version->parsed)) return true;
    if (has_unchecked_port(version->parsed)) return true;
    return flag_reported(r->state, state_task(r->state, slot->task), LABEL_TEMPORARY_VOLUMES);
}

/* Returns the slot's old copy if it is on the agent and can be stopped before the new one starts; or NULL. */
static const struct task *yielding_copy(const struct review *r, const struct agent *agent) {
    const struct task *old = state_task(r->state, r->slot->old_task);
    if (!old || old->agent != agent->number || !old->holds) return NULL;
    return slot_writes_alone(r->state, r->slot) || slot_may_stop_first(r->state, r->slot) ? old : NULL;
}

static bool room_of(void *ctx, const struct agent *agent, struct resources *ret) {
    const struct review *r = ctx;
    const struct planner_view *view = &r->planner->view;
    const struct task *old = agent == r->agent ? yielding_copy(r, agent) : NULL;
    room_with_evictions(r->state, agent, ret);
    if (old) {
        struct resources freed = task_resources(old);
        (void)resources_add(ret, &freed);
        resources_done(&freed);
    }
    /* What is set aside on the full machine may be meant for this very slot. */
    bool has_claim =
        agent == r->agent && (pool_slot_agent(view->pool, r->slot->number) == agent->number ||
                              agent_has_volume_of(r->state, agent, state_version(r->state, r->slot->version)));
    if (!has_claim) pool_deduct_promised(view->pool, agent->number, ret);
    return view->places(view->ctx, agent->number) > (agent == r->agent ? 0 : agent->task_count);
}

static bool has_image(void *ctx, const struct version *version, const struct agent *agent) {
    const struct planner_view *view = &((const struct review *)ctx)->planner->view;
    return view->prepulls && agent_stands_by(view->state, view->prepulls, agent, version);
}

/* ---- a new plan ---- */

/* The replacements and the reservation count toward the role's quota while the old copies still run. */
static bool quota_allows(const struct review *r, const struct displacement *plan) {
    struct resources total = {0};
    resources_sum_add(&total, &state_version(r->state, r->slot->version)->policy.need.amounts);
    for (const struct displaced_copy *c = plan->copies; c < plan->copies + plan->count; c++)
        if (c->target) resources_sum_add(&total, &state_version(r->state, c->slot->version)->policy.need.amounts);
    bool allowed = pool_quota_allows(r->planner->view.pool, service_role(r->state, r->service), &total);
    resources_done(&total);
    return allowed;
}

/* The resources of a copy that is stopping may be enough, so nothing moves until it has ended. */
static bool has_stopping_copy(const struct review *r) {
    for (const struct task *task = agent_task_first(r->agent); task; task = agent_task_after(r->agent, task)) {
        const struct slot *slot = task->in_slot && task->holds ? state_slot_of_task(r->state, task->number) : NULL;
        if (!slot || slot->room_for == r->slot->number) continue;
        if (task->kill_wanted || (task->number == slot->task ? slot->stop_ms : slot->old_stop_ms)) return true;
    }
    return false;
}

/* Returns true if the search is over. */
static bool agent_try(struct review *r, const struct agent *agent) {
    struct planner *p = r->planner;
    const struct version *version = state_version(r->state, r->slot->version);
    r->agent = agent;
    r->budget -= judgement_weight(version->parsed);
    const struct task *old = yielding_copy(r, agent);
    const enum misfit misfit = placement_of_slot(r->state, r->slot, agent, true, old).misfit;
    if (misfit != MISFIT_FULL || agent->vacating) return old && misfit == MISFIT_NONE;
    r->budget -= agent->task_count;
    if (policy_has_home(&version->policy)) r->budget -= (int64_t)state_service_count(r->state) / WORK_MACHINE;
    if (has_stopping_copy(r) || (!old && !want_admits(p, r->note, r->slot->number, agent))) return false;
    const struct displacement_scene scene = {.state = r->state,
                                             .version = version,
                                             .agent = agent,
                                             .slot = r->slot->number,
                                             .own_role_only = true,
                                             .room_of = room_of,
                                             .has_image = has_image,
                                             .is_taken = must_stay,
                                             .ctx = r};
    struct displacement plan;
    const bool fits = displacement_plan(&scene, &plan);
    r->budget -= plan.judgements;
    if (!fits || !quota_allows(r, &plan)) return false;
    if (plan.count == 0) return true; /* The pool evicts tasks by itself. */
    displacement_propose(p, &plan, r->slot);
    r->note->room.agent = agent->number;
    r->note->room.active_ms = p->now.mono_ms;
    r->note->room.plans++;
    reservation_follow(p, r->slot->number);
    slot_mark(p, r->note, r->slot->number);
    return true;
}

static void room_search(struct review *r) {
    struct room_request *request = &r->note->room;
    const struct version *version = state_version(r->state, r->slot->version);
    const struct home home = placement_home(r->state, r->slot);
    if (version->parsed->one_off || (home.volume && volume_on_device(home.volume) && !r->slot->old_task)) return;
    if (home.kind == HOME_AT && home.agent) (void)agent_try(r, home.agent);
    if (home.kind != HOME_ANY || !version_is_constrained(r->planner, r->note, version)) return;
    const struct task *old = state_task(r->state, r->slot->old_task);
    if (old && agent_try(r, state_agent(r->state, old->agent))) return;
    do {
        const struct agent *agent = state_agent_next(r->state, request->cursor);
        request->cursor = agent && !agent_try(r, agent) ? agent->number : 0;
    } while (request->cursor && r->budget > 0);
    if (request->cursor) request->review_ms = 0;
}

/* ---- reviews ---- */

static bool moves_progress(const struct review *r, const struct agent *agent) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(r->state, task->number) : NULL;
        if (!slot || slot->room_for != r->note->room.slot || slot->old_task != task->number) continue;
        if (slot_move_progresses(slot)) return true;
    }
    return false;
}

static void reservation_review(struct review *r) {
    struct planner *p = r->planner;
    struct room_request *request = &r->note->room;
    const struct agent *agent = state_agent(r->state, request->agent);
    if (agent && agent->status == AGENT_ACTIVE && slot_awaits_room(r->state, state_slot(r->state, request->slot))) {
        if (moves_progress(r, agent)) request->active_ms = p->now.mono_ms;
        if (p->now.mono_ms < request->active_ms + LINGER_MS) return;
    }
    request->agent = 0;
    reservation_follow(p, request->slot);
    slot_mark(p, r->note, request->slot);
}

/* Returns false if no slot of the service waits any longer. */
static bool service_review(struct review *r) {
    struct room_request *request = &r->note->room;
    if (r->planner->now.mono_ms < request->review_ms) return true;
    request->review_ms = r->planner->now.mono_ms + REVIEW_MS;
    r->budget -= REVIEW_COST;
    if (request->agent) {
        reservation_review(r);
        return true;
    }
    if (request->plans >= PLANS_MAX) return false;
    const bool is_update = request->blocked_update != 0;
    request->slot = is_update ? request->blocked_update : wants_take_turn(r->note);
    request->blocked_update = 0;
    r->slot = state_slot(r->state, request->slot);
    if (slot_awaits_room(r->state, r->slot) && (is_update || want_is_parked(r->planner, r->note, request->slot)))
        room_search(r);
    return request->slot != 0;
}

bool room_requests_due(const struct planner *p) {
    return p->room_seekers.count > 0 && p->now.mono_ms >= p->room_ms && !p->now.agents_return &&
           p->under_way < PLANNER_UNDER_WAY_MAX && state_config(p->view.state)->level >= DISPLACEMENT_LEVEL;
}

/* A run ends with its first plan, so that the next plan sees the resources that the replacements have taken. */
void room_requests_run(struct planner *p) {
    struct review r = {.planner = p, .state = p->view.state, .budget = RUN_JUDGEMENTS};
    const uint32_t under_way = p->under_way;
    if (!room_requests_due(p)) return;
    for (uint64_t left = p->room_seekers.count; left > 0 && r.budget > 0 && p->under_way == under_way; left--) {
        const uint64_t number = bits_take(&p->room_seekers, &p->room_at);
        r.budget--;
        r.service = state_service(r.state, number);
        r.note = slab_get(&p->services, number);
        if (r.service && r.note && service_review(&r)) (void)bits_add(&p->room_seekers, number);
    }
    p->room_ms = p->now.mono_ms + (p->under_way == under_way ? POLL_MS : REVIEW_MS);
    p->work -= RUN_JUDGEMENTS - r.budget;
}
