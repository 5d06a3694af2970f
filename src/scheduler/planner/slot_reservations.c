/* SPDX-License-Identifier: Apache-2.0
 * A slot keeps a reservation: during the delay before a restart, and through an update while that can be rolled back.
 * Otherwise whoever waits in a full cluster would take its resources for good.
 *
 * A reservation follows from the slot's record, and is set as the command is applied that ends the copy. So the pool
 * never sees those resources as free, and every master has the reservations. A slot that writes a volume has
 * pinned_slots_subtract.
 *
 * What a deployment or a rollback frees by stopping a service stays reserved as a handover. Any slot of the stack can
 * launch a copy with it, and it ends with the stack's revision. A follower infers from the launches which slot has
 * taken it, so that it survives a change of the leader. */
#include "scheduler/planner/global.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/homes.h"

#define HANDOVERS_MAX      1024
#define HANDOVER_REVIEW_MS 250
#define HANDOVER_GRACE_MS  3000 /* after its stack's change, and for the launch of a slot that has taken it */

/* The version that the service returns to if its update fails, or is returning to; NULL: none. */
static const struct version *way_back(const struct state *state, const struct service *service) {
    return state_version(state, service->phase == SERVICE_ROLLING_BACK ? service->version : service->previous);
}

static bool could_run(const struct version *version, const struct agent *agent) {
    return version && !resources_need_short(&version->policy.need, &agent->total) && !placement_unmet(version, agent);
}

/* Outside an update a slot keeps no more than it had, and nothing from before its service was last changed. */
static bool had_resources(const struct planner *p, const struct slot *slot, const struct resources *amounts) {
    const struct task *end = slot_end(p->view.state, slot, 0);
    if (pool_slot_covers(p->view.pool, slot->number, amounts)) return true;
    struct resources had = task_resources(end);
    bool enough = resources_contains(&had, amounts);
    resources_done(&had);
    return enough &&
           (slot->failures || end->changed_wall_ms >= state_service(p->view.state, slot->service)->changed_wall_ms);
}

/* Computes the reservation of a slot that has no copy. */
static void between_copies(const struct planner *p, const struct slot *slot, const struct agent *agent,
                           struct resources_need *ret) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, slot->version);
    const struct version *back = way_back(state, state_service(state, slot->service));
    if (!slot->replace_ms && !had_resources(p, slot, &version->policy.need.amounts)) return;
    if (could_run(version, agent)) resources_need_raise(ret, &version->policy.need);
    if (back != version && could_run(back, agent)) resources_need_raise(ret, &back->policy.need);
}

/* Computes what a rollback would need beyond the place of the slot's copy. True: that copy is on the agent. */
static bool beside_copy(const struct state *state, const struct slot *slot, const struct agent *agent,
                        struct resources_need *ret) {
    const struct version *back = way_back(state, state_service(state, slot->service));
    const struct version *version = state_version(state, slot->task ? slot->version : slot->old_version);
    bool here = state_task(state, slot->task ? slot->task : slot->old_task)->agent == agent->number;
    if (!back || resources_contains(&version->policy.need.amounts, &back->policy.need.amounts) ||
        !could_run(back, agent))
        return here;
    resources_need_raise(ret, &back->policy.need);
    if (here) resources_remain(&ret->amounts, &version->policy.need.amounts);
    return here;
}

/* Returns the agent on which the slot may have a reservation, or NULL. A reservation stays where it is. */
static const struct agent *reservation_agent(const struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    if (!slot || !slot->end0 || slot_outcome(state, slot) != SLOT_OPEN || (slot->task && slot->old_task)) return NULL;
    if (slot->room_for) return NULL;
    const struct service *service = state_service(state, slot->service);
    if (!slot_wanted(service, slot) || ((slot->task || slot->old_task) && !way_back(state, service))) return NULL;
    if (state_version(state, slot->version)->policy.writes && state_keeps_volumes(state) && !service->job) return NULL;
    uint32_t kept = pool_slot_agent(p->view.pool, slot->number);
    const struct agent *agent = state_agent(state, kept ? kept : slot_end(state, slot, 0)->agent);
    if (!agent || agent->status != AGENT_ACTIVE || agent_drains(agent)) return NULL;
    /* A spare slot of a global service must not block the replacement of the copy that the machine has kept. */
    bool is_idle = !slot->task && !slot->replace_ms;
    return is_idle && service_is_global(state, service) && service_copies_on(service, agent->number) ? NULL : agent;
}

/* An agent can report a copy's end before it delivers the copy's last status. The first report frees the resources, but
 * only the second takes the copy out of its slot. Returns the slot's only copy if it is between the two. */
static const struct task *ending_copy(const struct state *state, const struct slot *slot) {
    if (!slot || (slot->task && slot->old_task)) return NULL;
    const struct task *copy = state_task(state, slot->task ? slot->task : slot->old_task);
    return copy && task_state_terminal(copy->latest_state) ? copy : NULL;
}

static bool ending_reserve(struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    const struct task *copy = ending_copy(state, slot);
    const struct service *service = copy ? state_service(state, slot->service) : NULL;
    const struct agent *agent = copy ? state_agent(state, copy->agent) : NULL;
    if (!agent || agent->status != AGENT_ACTIVE || service->job || !slot_wanted(service, slot)) return false;
    const struct version *back = way_back(state, service);
    struct resources_need need = {0};
    resources_need_raise(&need, &state_version(state, slot->task ? slot->version : slot->old_version)->policy.need);
    if (could_run(back, agent)) resources_need_raise(&need, &back->policy.need);
    pool_slot_reserve(p->view.pool, slot->number, slot->service, agent->number, &need);
    resources_need_done(&need);
    return true;
}

/* Displaced copies end one by one, and nobody else may take what they leave. Only the leader has this reservation. */
static bool room_reserve(struct planner *p, const struct slot *slot) {
    if (!slot_awaits_room(p->view.state, slot)) return false;
    const struct slot_note *own = slab_get(&p->slots, slot->number);
    const struct service_note *note = slab_get(&p->services, slot->service);
    uint32_t agent = own ? own->stranded.room_on : 0;
    if (!agent && note && note->room.slot == slot->number) agent = note->room.agent;
    if (!agent) return false;
    pool_slot_reserve(p->view.pool, slot->number, slot->service, agent,
                      &state_version(p->view.state, slot->version)->policy.need);
    return true;
}

/* ---- handovers ---- */

static const struct stack_record *stack_of(const struct state *state, const struct service *service) {
    const char *name = version_stack_name(state_version(state, service->version));
    return name ? state_stack(state, service_role(state, service), name) : NULL;
}

static struct handover *handover_add(struct planner *p, const struct slot *slot, uint64_t stack, uint32_t agent,
                                     const struct resources_need *need) {
    struct handover *h = slab_put(&p->handovers, slot->number);
    *h = (struct handover){stack, slot->service, agent, .until_ms = p->now.mono_ms + HANDOVER_GRACE_MS};
    resources_need_raise(&h->need, need);
    return h;
}

static void handover_drop(struct planner *p, uint64_t number) {
    struct handover *h = slab_get(&p->handovers, number);
    resources_need_done(&h->need);
    slab_drop(&p->handovers, number);
    pool_slot_release(p->view.pool, number);
}

static bool has_successor(const struct state *state, const struct stack_record *stack, const struct service *stopped) {
    const struct deployment_record *d = stack_active_deployment(state, stack->role, stack->name);
    const struct revision *latest = stack_latest(stack);
    if (stopped->removed) return latest->action == REVISION_ROLLBACK && revision_in_progress(latest);
    return d && d->phase == DEPLOY_STOPPING && deployment_awaits_switch(state, d);
}

/* Returns NULL unless a deployment or a rollback has just stopped the slot's copy to make way for another one. */
static struct handover *handover_begin(struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    const struct service *service = state_service(state, slot->service);
    if (!service->stopped || service->job) return NULL;
    const struct stack_record *stack = stack_of(state, service);
    const struct task *end = slot->task || slot->old_task ? ending_copy(state, slot) : slot_end(state, slot, 0);
    if (!end || !stack || !has_successor(state, stack, service)) return NULL;
    if (!slot->task && !slot->old_task && end->changed_wall_ms < service->changed_wall_ms) return NULL;
    if (slab_count(&p->handovers) >= HANDOVERS_MAX || !state_agent(state, end->agent)) return NULL;
    return handover_add(p, slot, stack->number, end->agent, &state_version(state, slot->version)->policy.need);
}

/* Computes the part of a handover that the copy of its slot does not use. The slot may be gone. */
static void handover_unused(const struct state *state, const struct handover *h, const struct slot *slot,
                            struct resources_need *ret) {
    const struct task *copy = slot ? state_task(state, slot->task) : NULL;
    resources_need_raise(ret, &h->need);
    if (copy && copy->agent == h->agent && !task_state_terminal(copy->latest_state))
        resources_remain(&ret->amounts, &state_version(state, slot->version)->policy.need.amounts);
}

/* Returns whether the slot has a handover. It outlasts the launch, for a rollback or the services behind a job. */
static bool handover_follow(struct planner *p, uint64_t number) {
    const struct state *state = p->view.state;
    const struct slot *slot = state_slot(state, number);
    struct handover *h = slab_get(&p->handovers, number);
    struct resources_need unused = {0};
    if (!h && slot) h = handover_begin(p, slot);
    if (!h) return false;
    bool has_copy = slot && slot->task && !ending_copy(state, slot);
    if (has_copy || !slot || !slot_wanted(state_service(state, slot->service), slot)) h->taken_ms = 0;
    handover_unused(state, h, slot, &unused);
    h->is_new |= !has_copy && !pool_slot_covers(p->view.pool, number, &unused.amounts);
    if (resources_empty(&unused.amounts))
        pool_slot_release(p->view.pool, number);
    else
        pool_slot_reserve(p->view.pool, number, has_copy ? 0 : h->service, h->agent, &unused);
    resources_need_done(&unused);
    return true;
}

/* Returns how well the unused part of a handover suits the slot, or 0 if the slot cannot have it. */
static unsigned handover_rank(const struct planner *p, uint64_t holder, const struct slot *slot, uint64_t stack) {
    const struct state *state = p->view.state;
    const struct handover *h = slab_get(&p->handovers, holder);
    const struct version *version = state_version(state, slot->version);
    const struct agent *agent = state_agent(state, h->agent);
    if (h->stack != stack || h->taken_ms || !pool_slot_agent(p->view.pool, holder) || !agent) return 0;
    if (agent->status != AGENT_ACTIVE || agent_drains(agent) || !could_run(version, agent)) return 0;
    return 1 + (h->service == slot->service) +
           2 * pool_slot_covers(p->view.pool, holder, &version->policy.need.amounts) +
           4 * agent_has_volume_of(state, agent, version);
}

/* The holder keeps what its copy uses, so that a rollback finds that too. */
static void handover_pass(struct planner *p, uint64_t holder, const struct slot *slot) {
    struct handover *old = slab_get(&p->handovers, holder);
    struct resources_need unused = {0};
    handover_unused(p->view.state, old, state_slot(p->view.state, holder), &unused);
    handover_add(p, slot, old->stack, old->agent, &unused)->taken_ms = p->now.mono_ms;
    resources_remain(&old->need.amounts, &unused.amounts);
    resources_need_done(&unused);
    if (resources_empty(&old->need.amounts)) handover_drop(p, holder);
    pool_slot_release(p->view.pool, holder);
    (void)handover_follow(p, slot->number);
}

/* Gives the slot the handover that suits it best, from that agent or, with 0, from any. */
static void handover_choose(struct planner *p, const struct slot *slot, uint32_t agent) {
    const struct stack_record *stack = stack_of(p->view.state, state_service(p->view.state, slot->service));
    const struct handover *h;
    uint64_t best = 0;
    unsigned best_rank = 0;
    if (!stack || slab_get(&p->handovers, slot->number) || pool_slot_agent(p->view.pool, slot->number)) return;
    for (uint64_t holder = 0; (h = slab_next(&p->handovers, holder + 1, &holder)); p->work--) {
        unsigned rank = agent && h->agent != agent ? 0 : handover_rank(p, holder, slot, stack->number);
        if (rank <= best_rank) continue;
        best = holder;
        best_rank = rank;
    }
    if (best) handover_pass(p, best, slot);
}

void handover_take(struct planner *p, const struct slot *slot) {
    if (!slab_count(&p->handovers) || slot->task || slot->old_task) return;
    struct handover *own = slab_get(&p->handovers, slot->number);
    if (own && !own->taken_ms) own->taken_ms = p->now.mono_ms;
    handover_choose(p, slot, 0);
}

void handover_infer(struct planner *p, const struct slot *slot) {
    const struct task *copy = slab_count(&p->handovers) ? state_task(p->view.state, slot->task) : NULL;
    if (copy && copy->state == TASK_STAGING && !slot->old_task) handover_choose(p, slot, copy->agent);
}

bool handovers_due(const struct planner *p) {
    return p->leads && slab_count(&p->handovers) && p->now.mono_ms >= p->handovers_ms;
}

static bool is_being_changed(const struct state *state, uint64_t number) {
    const struct stack_record *stack = state_stack_next(state, number - 1);
    if (!stack || stack->number != number) return false;
    return revision_in_progress(stack_latest(stack)) || stack_active_deployment(state, stack->role, stack->name);
}

static void stacks_revisit(struct planner *p, const struct bits *stacks) {
    const struct state *state = p->view.state;
    for (const struct service *s = NULL; stacks->count && (s = state_service_next(state, s ? s->number : 0));) {
        struct service_note *note = slab_get(&p->services, s->number);
        const struct stack_record *stack = note && s->counts.ready < s->slot_count ? stack_of(state, s) : NULL;
        if (stack && bits_has(stacks, stack->number)) walk_begin(p, note);
    }
}

/* If a slot cannot launch with its handover, those that no slot has taken may be in its way, so they go. */
static void handovers_review(struct planner *p) {
    const uint64_t now_ms = p->now.mono_ms;
    struct bits blocked = {0}, changed = {0};
    struct handover *h;
    p->handovers_ms = now_ms + HANDOVER_REVIEW_MS;
    for (uint64_t number = 0; (h = slab_next(&p->handovers, number + 1, &number));) {
        (void)handover_follow(p, number);
        if (is_being_changed(p->view.state, h->stack)) h->until_ms = now_ms + HANDOVER_GRACE_MS;
        if (h->taken_ms && now_ms >= h->taken_ms + HANDOVER_GRACE_MS) (void)bits_add(&blocked, h->stack);
        if (h->is_new) (void)bits_add(&changed, h->stack);
        h->is_new = false;
    }
    for (uint64_t number = 0; (h = slab_next(&p->handovers, number + 1, &number));) {
        bool is_in_the_way = !h->taken_ms && bits_has(&blocked, h->stack) && pool_slot_agent(p->view.pool, number);
        if (now_ms < h->until_ms && !is_in_the_way) continue;
        (void)bits_add(&changed, h->stack);
        handover_drop(p, number);
    }
    stacks_revisit(p, &changed);
    bits_clear(&blocked);
    bits_clear(&changed);
}

void handovers_prune(struct planner *p) {
    struct handover *h;
    for (uint64_t number = 0; (h = slab_next(&p->handovers, number + 1, &number));) {
        h->taken_ms = 0;
        if (!is_being_changed(p->view.state, h->stack)) handover_drop(p, number);
    }
}

/* The pool may be gone already, so the next pass releases the reservations. */
void handovers_clear(struct planner *p) {
    struct handover *h;
    for (uint64_t number = 0; (h = slab_next(&p->handovers, number + 1, &number));) {
        resources_need_done(&h->need);
        p->reservations_stale = true;
        p->reservation_at = 0;
    }
    slab_done(&p->handovers);
}

/* ---- following the slots ---- */

void reservation_follow(struct planner *p, uint64_t number) {
    const struct state *state = p->view.state;
    const struct slot *slot = state_slot(state, number);
    if (handover_follow(p, number) || room_reserve(p, slot) || ending_reserve(p, slot)) return;
    const struct agent *agent = reservation_agent(p, slot);
    struct resources_need need = {0};
    bool has_copy_there = false;
    if (agent && (slot->task || slot->old_task))
        has_copy_there = beside_copy(state, slot, agent, &need);
    else if (agent)
        between_copies(p, slot, agent, &need);
    if (agent) p->work -= WORK_MACHINE * (int64_t)judgement_weight(state_version(state, slot->version)->parsed);
    if (agent && !resources_empty(&need.amounts))
        pool_slot_reserve(p->view.pool, number, has_copy_there ? 0 : slot->service, agent->number, &need);
    else
        pool_slot_release(p->view.pool, number);
    resources_need_done(&need);
}

void reservation_task_follow(struct planner *p, const struct task *task) {
    if (!task->in_slot || task_state_terminal(task->state) || !task_state_terminal(task->latest_state)) return;
    const struct slot *slot = state_slot_of_task(p->view.state, task->number);
    if (slot) reservation_follow(p, slot->number);
}

static void reservations_load(struct planner *p) {
    const struct state *state = p->view.state;
    const struct service *service = state_service_next(state, p->loaded);
    const struct slot *slot = state_slot(state, p->loaded_slot);
    if (slot && (!service || slot->service != service->number)) slot = NULL;
    for (; service && p->work > 0; p->work--) {
        slot = service_slot_after(service, slot);
        if (slot) reservation_follow(p, slot->number);
        if (!slot) service = state_service_next(state, p->loaded = service->number);
    }
    p->loaded_slot = slot ? slot->number : 0;
    p->reservations_loading = service != NULL;
}

void reservations_run(struct planner *p) {
    if (p->reservations_loading) reservations_load(p);
    if (handovers_due(p)) handovers_review(p);
    for (; p->reservations_stale && p->work > 0; p->work--) {
        p->reservation_at = pool_slot_after(p->view.pool, p->reservation_at);
        p->reservations_stale = p->reservation_at != 0;
        if (p->reservation_at) reservation_follow(p, p->reservation_at);
    }
}
