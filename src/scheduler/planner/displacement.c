/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/displacement.h"

#include <string.h>

#include "base/bits.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/weight.h"
#include "scheduler/pool/preemptibles.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/services/order.h"
#include "wire/resources_reserved.h"

#define JUDGEMENTS_MAX   2000 /* of machines, for one plan */
#define CANDIDATE_COST   10   /* A pass over the copies of the full machine counts as this many judgements. */
#define TARGETS_COMPARED 16   /* A search for a target ends after this many machines that fit. */
#define RANK_PULLS       (UINT32_C(1) << 24)
#define DEPENDENCIES_MAX 64 /* that are followed for one copy */

/* ---- room ---- */

static void task_add(const struct task *task, struct resources *to) {
    struct resources held = task_resources(task);
    (void)resources_add(to, &held);
    resources_done(&held);
}

void room_with_evictions(const struct state *state, const struct agent *agent, struct resources *ret) {
    agent_free_resources(agent, ret);
    if (agent_overcommitted(agent)) return;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task))
        if (task->holds && task_is_preemptible(state, task)) task_add(task, ret);
}

static bool has_guarantee(const struct state *state, uint32_t number) {
    for (const struct role *role = state_role(state, number); role; role = state_role(state, role->above))
        if (*role->guarantee) return true;
    return false;
}

void room_restrict(const struct state *state, const struct agent *agent, const struct version *version, bool fails_over,
                   struct resources *room) {
    const char *role = service_role(state, state_service(state, version->service));
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        if (!task->holds || task->kill_wanted || !task_is_preemptible(state, task)) continue;
        if (!strcmp(state_role(state, task_role(task))->name, role)) continue;
        if (fails_over && !has_guarantee(state, task_role(task))) continue;
        struct resources held = task_resources(task);
        resources_remain(room, &held);
        resources_done(&held);
    }
    resources_keep_for(room, role);
}

/* ---- targets ---- */

struct search {
    const struct displacement_scene *scene;
    const struct state *state;
    struct displacement *plan;
    struct resources room; /* on the full machine, after the moves so far */
    struct bits planned;   /* slots */
    struct bits rejected;  /* versions whose copies cannot move */
};

static const struct version *version_of(const struct search *s, const struct slot *slot) {
    return state_version(s->state, slot->version);
}

/* Ranks the agent by its image, and then by the copies of the service there. UINT32_MAX: it cannot take one more. */
static uint32_t target_judge(struct search *s, const struct version *version, const struct agent *agent) {
    struct resources room = {0}, taken;
    int planned = 0;
    s->plan->judgements += judgement_weight(version->parsed);
    const enum misfit misfit = placement_judge(s->state, version, agent, true, NULL).misfit;
    if ((misfit != MISFIT_NONE && misfit != MISFIT_FULL) || agent->vacating) return UINT32_MAX;
    bool fits = s->scene->room_of(s->scene->ctx, agent, &room);
    room_restrict(s->state, agent, version, false, &room);
    for (const struct displaced_copy *c = s->plan->copies; fits && c < s->plan->copies + s->plan->count; c++) {
        if (c->target != agent) continue;
        planned += c->slot->service == version->service;
        fits = resources_need_take(&version_of(s, c->slot)->policy.need, &room, &taken);
        resources_remain(&room, &taken);
        resources_done(&taken);
    }
    fits = fits && !resources_need_short(&version->policy.need, &room) &&
           placement_beside(s->state, version, agent, planned).misfit == MISFIT_NONE;
    resources_done(&room);
    bool pulls = fits && version->parsed->image && !s->scene->has_image(s->scene->ctx, version, agent);
    if (!fits || (pulls && s->scene->needs_images)) return UINT32_MAX;
    uint32_t copies = service_copies_on(state_service(s->state, version->service), agent->number) + (uint32_t)planned;
    return pulls ? copies + RANK_PULLS : copies;
}

/* The new copy runs beside the old one for a while, so the role's limit must allow both. */
static const struct agent *target_find(struct search *s, const struct slot *slot, const struct task *copy) {
    const struct version *version = version_of(s, slot);
    const struct agent *best = NULL, *agent = s->scene->agent;
    uint32_t least = UINT32_MAX;
    if (quota_breach(s->state, task_role(copy), &version->policy.need.amounts, NULL).role) return NULL;
    for (unsigned fitting = 0; least > 0 && fitting < TARGETS_COMPARED && s->plan->judgements < JUDGEMENTS_MAX;) {
        agent = state_agent_next(s->state, agent->number);
        if (!agent) agent = state_agent_next(s->state, 0);
        if (agent == s->scene->agent) break;
        uint32_t rank = target_judge(s, version, agent);
        fitting += rank != UINT32_MAX;
        if (rank >= least) continue;
        least = rank;
        best = agent;
    }
    return best;
}

/* ---- the copies that move ---- */

/* A search that is cut short counts as a dependency. */
static bool depends_on_waiting(const struct search *s, const struct version *version, unsigned *followed) {
    for (size_t i = 0; i < version->parsed->n_depends_on; i++) {
        const struct service *other = order_target(s->state, version, version->parsed->depends_on[i]);
        if (!other) continue;
        if (other->number == s->scene->version->service || ++*followed > DEPENDENCIES_MAX) return true;
        if (depends_on_waiting(s, state_version(s->state, other->version), followed)) return true;
    }
    return false;
}

/* A copy that shares the network of another one would be stopped together with it. */
static bool has_guests(const struct search *s, const struct slot *host) {
    const struct agent *agent = s->scene->agent;
    const char *name = state_service(s->state, host->service)->name;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(s->state, task->number) : NULL;
        const char *network_of = slot ? version_of(s, slot)->parsed->network_of : NULL;
        if (network_of && !strcmp(network_of, name)) return true;
    }
    return false;
}

static void copy_add(struct search *s, const struct slot *slot, const struct task *task, const struct agent *target) {
    s->plan->copies[s->plan->count++] = (struct displaced_copy){slot, task, target};
    (void)bits_add(&s->planned, slot->number);
    task_add(task, &s->room);
}

/* A move whose replacement fails or has no machine frees nothing, so other copies are tried in its place. */
static void moving_copies_add(struct search *s) {
    const struct agent *agent = s->scene->agent;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(s->state, task->number) : NULL;
        if (!slot || slot->room_for != s->scene->slot || slot->old_task != task->number) continue;
        if (s->plan->count == DISPLACED_MAX || (slot->failures && !slot->old_stop_ms)) continue;
        bool launched = slot->task || slot->old_stop_ms;
        const struct agent *target = launched ? NULL : target_find(s, slot, task);
        if (launched || target) copy_add(s, slot, task, target);
    }
}

/* Returns the movable copy that has the most of the resource, so that few copies restart; or NULL. */
static const struct slot *candidate_find(struct search *s, const char *resource, bool dependents) {
    const struct displacement_scene *scene = s->scene;
    const struct slot *best = NULL;
    int64_t most = 0;
    for (const struct task *task = agent_task_first(scene->agent); task; task = agent_task_after(scene->agent, task)) {
        const struct slot *slot = task->in_slot ? state_slot_of_task(s->state, task->number) : NULL;
        if (!slot || slot->task != task->number || bits_has(&s->planned, slot->number)) continue;
        const struct version *version = version_of(s, slot);
        int64_t amount = resources_amount(&version->policy.need.amounts, resource);
        if (amount <= most || bits_has(&s->rejected, version->number)) continue;
        if (!slot_may_be_displaced(s->state, slot) || (scene->is_taken && scene->is_taken(scene->ctx, slot))) continue;
        if (!dependents && depends_on_waiting(s, version, &(unsigned){0})) continue;
        best = slot;
        most = amount;
    }
    return best;
}

static const char *resource_missing(struct search *s) {
    resources_keep_for(&s->room, service_role(s->state, state_service(s->state, s->scene->version->service)));
    return resources_need_short(&s->scene->version->policy.need, &s->room);
}

static bool copies_choose(struct search *s) {
    for (const char *missing; (missing = resource_missing(s)); s->plan->judgements += CANDIDATE_COST) {
        if (s->plan->count == DISPLACED_MAX || s->plan->judgements >= JUDGEMENTS_MAX) return false;
        const struct slot *slot = candidate_find(s, missing, false);
        if (!slot && s->scene->tries_dependents) slot = candidate_find(s, missing, true);
        if (!slot) return false;
        const struct task *task = state_task(s->state, slot->task);
        const struct agent *target = has_guests(s, slot) ? NULL : target_find(s, slot, task);
        if (target)
            copy_add(s, slot, task, target);
        else
            (void)bits_add(&s->rejected, slot->version);
    }
    return true;
}

bool displacement_plan(const struct displacement_scene *scene, struct displacement *ret) {
    struct search s = {.scene = scene, .state = scene->state, .plan = ret};
    ret->count = 0;
    ret->judgements = 0;
    bool fits = !agent_overcommitted(scene->agent) && scene->room_of(scene->ctx, scene->agent, &s.room);
    if (fits) {
        room_restrict(s.state, scene->agent, scene->version, !scene->own_role_only, &s.room);
        if (scene->slot) moving_copies_add(&s);
        fits = copies_choose(&s);
    }
    resources_done(&s.room);
    bits_clear(&s.planned);
    bits_clear(&s.rejected);
    return fits;
}
