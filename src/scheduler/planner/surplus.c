/* SPDX-License-Identifier: Apache-2.0
 * Scaling down ends the highest slots. Their healthy copies serve until the remaining slots are healthy.
 *
 * The state takes a copy for healthy long after its machine has lost power. So a copy counts here only if its agent has
 * been heard since the change. Only the leader knows that, so apply takes STEP_retire whenever it is proposed. */
#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "wire/resources_reserved.h"

#define PASS_SLOTS   1000 /* in one visit */
#define SLOTS_PER_MS 50   /* the pause between two passes grows with the service */
#define SPARE_COPIES 8    /* that stay beyond the number of remaining slots that do not serve */

static bool has_surplus(const struct service *service) {
    return !service->job && !service->stopped && service->count > 0 && service->slot_count > service->count;
}

bool surplus_holds(const struct state *state, const struct service_note *note, const struct slot *slot) {
    const struct service *service = state_service(state, slot->service);
    const struct surplus *s = &note->surplus;
    if (!has_surplus(service) || slot_position(slot) <= service->count || !slot_endpoint(state, slot)) return false;
    if (slot->replace_ms && service->phase != SERVICE_STEADY) return false; /* the remaining slots need its turn */
    return !s->over && (!s->limit || slot_position(slot) <= s->limit) && slot->number != s->released;
}

/* Returns the slot's copy if it is known to serve. */
static const struct task *living_copy(const struct planner *p, const struct surplus *s, const struct slot *slot) {
    const struct task *copy = slot_endpoint(p->view.state, slot);
    return copy && p->view.heard(p->view.ctx, copy->agent, s->since_ms) ? copy : NULL;
}

/* A copy in a crash loop is up now and then, so one that has failed must last as long as in an update. */
static void remaining_count(struct planner *p, struct service_note *note, const struct service *service,
                            const struct slot *slot, slot_parked parked) {
    struct surplus_pass *pass = &note->surplus.pass;
    const struct task *copy = living_copy(p, &note->surplus, slot);
    bool doubtful = copy && copy->number == slot->task && slot->failures &&
                    p->now.cluster_ms < time_add(slot->ready_ms, service_rollout(p->view.state, service)->monitor_ms);
    bool has_worked = slot_outcome(p->view.state, slot) == SLOT_FINISHED || (slot->rested && !slot->task);
    pass->serving += copy != NULL;
    pass->lacking += (!copy || doubtful) && !has_worked;
    if (!copy && !pass->starved && parked(p, note, slot->number)) pass->starved = slot->number;
}

/* Whether the slot's next copy would fit if all surplus copies of its service left the machine. */
static bool fits_without_surplus(struct planner *p, const struct slot *starved, const struct agent *agent) {
    const struct state *state = p->view.state;
    const struct service *service = state_service(state, starved->service);
    struct resources room = {0};
    agent_free_resources(agent, &room);
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task), p->work--) {
        const struct slot *slot = task->in_slot && task->holds ? state_slot_of_task(state, task->number) : NULL;
        if (!slot || slot->service != service->number || slot_position(slot) <= service->count) continue;
        struct resources held = task_resources(task);
        (void)resources_add(&room, &held);
        resources_done(&held);
    }
    resources_keep_for(&room, service_role(state, service));
    const bool fits = !resources_need_short(&state_version(state, starved->version)->policy.need, &room);
    resources_done(&room);
    return fits;
}

static bool stands_in_way(struct planner *p, const struct task *copy, const struct slot *starved) {
    const struct state *state = p->view.state;
    if (!starved) return false;
    const struct agent *agent = state_agent(state, copy->agent);
    const struct home home = placement_home(state, starved);
    p->work -= WORK_MACHINE;
    if (home.kind != HOME_ANY && home.agent != agent) return false;
    const enum misfit misfit = placement_of_slot(state, starved, agent, true, copy).misfit;
    return misfit == MISFIT_NONE || (misfit == MISFIT_FULL && fits_without_surplus(p, starved, agent));
}

static void surplus_count(struct planner *p, struct service_note *note, const struct slot *slot) {
    const struct state *state = p->view.state;
    struct surplus_pass *pass = &note->surplus.pass;
    const struct task *copy = living_copy(p, &note->surplus, slot);
    const struct task *any = state_task(state, slot->task ? slot->task : slot->old_task);
    if (!surplus_holds(state, note, slot)) {
        pass->leaving |= any && p->view.linked(p->view.ctx, any->agent);
    } else if (copy && !pass->limit) {
        pass->serving++;
        if (++pass->kept == pass->lacking + SPARE_COPIES) pass->limit = slot_position(slot);
        if (stands_in_way(p, copy, state_slot(state, pass->starved))) pass->in_its_way = slot->number;
    }
}

/* A copy gives its place to a remaining slot that has no other, when two passes in a row have found that. The last one
 * that serves does so only for an update, which would fail otherwise. */
static void pass_end(struct planner *p, struct service_note *note, const struct service *service) {
    struct surplus *s = &note->surplus;
    const struct surplus_pass *pass = &s->pass;
    bool starving = pass->in_its_way && !pass->leaving && (pass->serving > 1 || service->phase != SERVICE_STEADY);
    bool releases = starving && s->starving, lowers = pass->limit && pass->limit != s->limit;
    s->over = pass->lacking == 0;
    s->starving = starving && !releases;
    if (lowers) s->limit = pass->limit;
    if (releases) s->released = pass->in_its_way;
    if (s->over || lowers || releases) walk_begin(p, note);
    s->next_ms = p->now.mono_ms + POLL_MS + service->slot_count / SLOTS_PER_MS;
    s->pass = (struct surplus_pass){0};
}

uint64_t surplus_judge(struct planner *p, struct service_note *note, const struct service *service,
                       slot_parked parked) {
    struct surplus *s = &note->surplus;
    if (!has_surplus(service) || s->over) return UINT64_MAX;
    if (!s->since_ms) s->since_ms = p->now.mono_ms;
    if (p->now.mono_ms < s->next_ms) return s->next_ms;
    const struct slot *slot = state_slot(p->view.state, s->pass.at);
    if (!slot) s->pass = (struct surplus_pass){0};
    for (unsigned n = 0; n < PASS_SLOTS; n++, p->work--) {
        slot = service_slot_after(service, slot);
        if (!slot || (slot_position(slot) > service->count && s->pass.lacking == 0)) {
            pass_end(p, note, service);
            return s->over ? UINT64_MAX : s->next_ms;
        }
        if (slot_position(slot) > service->count)
            surplus_count(p, note, slot);
        else
            remaining_count(p, note, service, slot, parked);
        s->pass.at = slot->number;
    }
    (void)bits_add(&p->due, note->number);
    return p->now.mono_ms + POLL_MS;
}
