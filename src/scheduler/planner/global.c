/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/global.h"

#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"

#define PASS_ITEMS   500 /* machines and slots in one visit */
#define ITEMS_PER_MS 10  /* the pause between two passes grows with the cluster */

bool service_is_global(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed->global;
}

static bool is_eligible(const struct state *state, const struct service *service, const struct agent *agent) {
    const struct version *version = state_version(state, service->version);
    return agent && agent->status == AGENT_ACTIVE && !agent_drains(agent) && !placement_unmet(version, agent) &&
           (version->policy.roams || !agent_is_remote(state, agent));
}

static bool lacks_copy(const struct state *state, const struct service *service, const struct agent *agent) {
    return agent && service_copies_on(service, agent->number) == 0 && is_eligible(state, service, agent);
}

bool slot_is_spare(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    if (!service_is_global(state, service) || slot->replace_ms) return false;
    if (slot->task) return copy_unreachable(state, slot->task);
    const struct task *last = slot_end(state, slot, 0);
    if (!last) return slot->attempt > service->attempt_floor; /* the state has forgotten its last copy */
    return !lacks_copy(state, service, state_agent(state, last->agent));
}

const struct agent *slot_overlap_agent(const struct state *state, const struct slot *slot) {
    const struct version *version = state_version(state, slot->version);
    const struct task *old = slot->old_stop_ms ? NULL : state_task(state, slot->old_task);
    const struct agent *agent =
        old && version->parsed->proxy && version->parsed->global ? state_agent(state, old->agent) : NULL;
    return is_eligible(state, state_service(state, slot->service), agent) ? agent : NULL;
}

/* ---- steps ---- */

/* Whether an earlier slot has a copy on the same machine, which happens only if the service was not global before. */
static bool is_duplicate(const struct state *state, const struct slot *slot, const struct agent *agent) {
    if (service_copies_on(state_service(state, slot->service), agent->number) < 2) return false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *other = task->in_slot ? state_slot_of_task(state, task->number) : NULL;
        if (!other || other->service != slot->service || slot_position(other) >= slot_position(slot)) continue;
        if (task->number == other->task ? !other->stop_ms : task->number == other->old_task) return true;
    }
    return false;
}

bool global_keeps_last_proxy(const struct state *state, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const struct version *version = state_version(state, service->version);
    if (!version->parsed->proxy || service->phase != SERVICE_UPDATING || service->counts.ready > 1) return false;
    if (!slot_may_vacate(state, slot) || !slot_endpoint(state, slot)) return false;
    const struct agent *agent = state_agent(state, state_task(state, slot->task)->agent);
    return !agent_drains(agent) && placement_unmet(version, agent);
}

enum step global_step(const struct planner *p, const struct service_note *note, const struct slot *slot,
                      enum step due) {
    const struct state *state = p->view.state;
    const struct service *service = state_service(state, slot->service);
    const struct task *copy = state_task(state, slot->task);
    if (!service_is_global(state, service) || !slot_wanted(service, slot)) return due;
    if (slot->replace_ms) return slot_may_release(state, slot) ? STEP_release : due;
    if (global_keeps_last_proxy(state, slot)) return STEP_none;
    if (slot_may_vacate(state, slot) && !is_eligible(state, service, state_agent(state, copy->agent))) {
        const struct agent *agent = state_agent(state, copy->agent);
        if (!agent->keep_copies || placement_unmet(state_version(state, service->version), agent)) return STEP_vacate;
    }
    if (slot_may_vacate(state, slot) && is_duplicate(state, slot, state_agent(state, copy->agent))) return STEP_vacate;
    bool starts = due == STEP_launch || (due == STEP_begin && !copy);
    return starts && (copy || !bits_has(&note->census.allowed, slot->number)) ? STEP_none : due;
}

/* ---- the count ---- */

/* Machines go first to the slots that have theirs still, so a spare one is allowed only when the pass ends. */
static void slot_count(struct planner *p, struct census_pass *pass, const struct service *service,
                       const struct slot *slot) {
    const struct state *state = p->view.state;
    const struct home home = placement_home(state, slot);
    if (slot->task || slot->old_task || home.kind != HOME_ANY) pass->last_held = slot_position(slot);
    if (slot->task || slot->old_task || slot_position(slot) > service->count) return;
    bool spare = home.kind == HOME_ANY ? slot_is_spare(state, slot) : !lacks_copy(state, service, home.agent);
    if (spare && home.kind == HOME_ANY) (void)bits_add(&pass->spare, slot->number);
    if (spare) return;
    if (home.kind == HOME_ANY && !slot->replace_ms && pass->taken >= pass->lacking) return;
    pass->taken++;
    pass->last_held = slot_position(slot);
    (void)bits_add(&pass->allowed, slot->number);
}

/* Returns the count that the service should have. */
static uint32_t pass_end(struct planner *p, struct census *census, const struct service *service) {
    struct census_pass *pass = &census->pass;
    for (uint64_t number = 0; pass->taken < pass->lacking && (number = bits_next(&pass->spare, number));
         pass->taken++) {
        const struct slot *slot = state_slot(p->view.state, number);
        if (slot && slot_position(slot) > pass->last_held) pass->last_held = slot_position(slot);
        (void)bits_add(&pass->allowed, number);
    }
    uint64_t count = pass->taken < pass->lacking ? service->slot_count + pass->lacking - pass->taken : pass->last_held;
    bits_clear(&census->allowed);
    bits_add_all(&census->allowed, &pass->allowed);
    bits_clear(&pass->allowed);
    bits_clear(&pass->spare);
    census->next_ms = p->now.mono_ms + POLL_MS + pass->items / ITEMS_PER_MS;
    *pass = (struct census_pass){0};
    return (uint32_t)(count < 1 ? 1 : count < SERVICE_COUNT_MAX ? count : SERVICE_COUNT_MAX);
}

void census_clear(struct census *census) {
    bits_clear(&census->allowed);
    bits_clear(&census->pass.allowed);
    bits_clear(&census->pass.spare);
    *census = (struct census){0};
}

/* Returns false when the pass has seen everything. */
static bool pass_go_on(struct planner *p, struct census_pass *pass, const struct service *service) {
    const struct state *state = p->view.state;
    const struct agent *agent = pass->slot ? NULL : state_agent_next(state, pass->agent);
    pass->items++;
    if (agent) {
        pass->agent = agent->number;
        pass->lacking += lacks_copy(state, service, agent);
        return true;
    }
    const struct slot *slot = state_slot(state, pass->slot);
    slot = slot || !pass->slot ? service_slot_after(service, slot) : NULL; /* only the last slots are dropped */
    if (!slot) return false;
    pass->slot = slot->number;
    slot_count(p, pass, service, slot);
    return true;
}

/* A failed change to `global` must restore all former copies, so their slots stay until the update is over. */
static bool may_return_to_replicas(const struct state *state, const struct service *service) {
    const struct version *previous = state_version(state, service->previous);
    return previous && !previous->parsed->global;
}

uint64_t census_take(struct planner *p, struct service_note *note, const struct service *service, uint32_t *count) {
    struct census *census = &note->census;
    if (!service_is_global(p->view.state, service) || service->stopped) return UINT64_MAX;
    if (p->now.agents_return || note->commands) return p->now.mono_ms + POLL_MS;
    if (p->now.mono_ms < census->next_ms) return census->next_ms;
    uint32_t weight = judgement_weight(state_version(p->view.state, service->version)->parsed);
    for (unsigned n = 0; n < PASS_ITEMS; n += weight, p->work -= 2 * (int64_t)weight) {
        if (pass_go_on(p, &census->pass, service)) continue;
        *count = pass_end(p, census, service);
        if (*count < service->count && may_return_to_replicas(p->view.state, service)) *count = service->count;
        bits_add_all(&note->changed, &census->allowed);
        if (note->changed.count) (void)bits_add(&p->due, note->number);
        return census->next_ms;
    }
    (void)bits_add(&p->due, note->number);
    return p->now.mono_ms + POLL_MS;
}
