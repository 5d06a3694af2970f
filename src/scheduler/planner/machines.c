/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/machines.h"

#include "scheduler/planner/placement.h"

#define AVOIDED_MAX 3 /* a slot remembers so many ends */

/* Computes what is neither used nor offered. */
static void unoffered(const struct machines *m, const struct agent *agent, struct resources *ret) {
    bool unsure;
    const struct resources *offered = book_offered(m->view->book, agent->number, &unsure);
    *ret = (struct resources){0};
    if (unsure) return;
    placement_free(m->view->state, m->version, agent, ret);
    if (offered) resources_remain(ret, offered);
}

static bool needs_its_offers(const struct machines *m, const struct agent *agent) {
    struct resources free_now;
    unoffered(m, agent, &free_now);
    bool is_short = resources_need_short(&m->version->policy.need, &free_now) != NULL;
    resources_done(&free_now);
    return is_short;
}

/* Whether a copy would share a directory there with the service of another file. */
static bool has_foreign_volume(const struct machines *m, const struct service *service, const struct agent *agent) {
    const struct state *state = m->view->state;
    const struct policy *policy = &m->version->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume *volume =
            state_volume_at(state, service_role(state, service), policy->mounts[i].name, agent->uuid);
        if (volume && policy->mounts[i].writes && volume_foreign_writer(state, volume, service->source)) return true;
    }
    return false;
}

/* `slot` is the one whose home the agent is, or NULL. */
static void machine_add(struct machines *m, const struct slab_table *launching, const struct agent *agent,
                        const struct slot *slot) {
    const struct planner_view *view = m->view;
    const struct service *service = state_service(view->state, m->version->service);
    const uint32_t *under_way = slab_get(launching, agent->number);
    uint32_t tasks = agent->task_count + (under_way ? *under_way : 0);
    bool ready = tasks < view->places(view->ctx, agent->number);
    const struct placement why = slot ? placement_of_slot(view->state, slot, agent, ready, NULL)
                                      : placement_judge(view->state, m->version, agent, ready, NULL);
    if (why.misfit != MISFIT_NONE) return;
    m->items[m->count++] = (struct machine){.agent = agent,
                                            .copies = service_copies_on(service, agent->number),
                                            .tasks = tasks,
                                            .offered = needs_its_offers(m, agent),
                                            .foreign = has_foreign_volume(m, service, agent)};
}

void machines_take_one(struct machines *m, const struct planner_view *view, const struct slot *slot,
                       const struct slab_table *launching, const struct agent *agent) {
    m->view = view;
    m->version = state_version(view->state, slot->version);
    m->count = m->rescinded = 0;
    m->looked = 1;
    machine_add(m, launching, agent, slot);
}

void machines_collect(struct machines *m, const struct planner_view *view, const struct version *version,
                      const struct slab_table *launching, uint32_t *cursor) {
    const struct agent *first = NULL;
    m->view = view;
    m->version = version;
    for (m->count = m->looked = m->rescinded = 0; m->looked < MACHINES_MAX; m->looked++) {
        const struct agent *agent = state_agent_next(view->state, *cursor);
        if (!agent) agent = state_agent_next(view->state, 0);
        if (!agent || agent == first) return;
        if (!first) first = agent;
        *cursor = agent->number;
        machine_add(m, launching, agent, NULL);
    }
}

/* A copy that fails repeatedly tries other machines, even at the cost of an even spread. One may lack its program. */
static bool is_avoided(const struct task *const ends[AVOIDED_MAX], const struct agent *agent) {
    for (unsigned i = 0; i < AVOIDED_MAX; i++)
        if (ends[i] && ends[i]->agent == agent->number) return true;
    return false;
}

static bool is_barred(const struct machines *m, const struct slot *slot, const struct agent *agent) {
    const struct task *unreachable = state_task(m->view->state, slot->task);
    if (unreachable && placement_awaits_return(m->view->state, unreachable, agent, m->view->cluster_ms)) return true;
    const uint64_t *kept_ms = slot->replace_ms ? NULL : slab_get(m->kept, agent->number);
    return kept_ms && m->view->mono_ms < *kept_ms;
}

static struct machine *best_for(struct machines *m, const struct slot *slot, enum offered offered) {
    const struct task *old = state_task(m->view->state, slot->old_task);
    const struct task *failed = slot->failures ? slot_end(m->view->state, slot, 0) : NULL;
    struct machine *best = NULL;
    uint64_t best_rank = UINT64_MAX;
    const struct task *ends[AVOIDED_MAX] = {0};
    for (unsigned i = 0; slot->failures > 1 && i < slot->failures && i < AVOIDED_MAX; i++)
        ends[i] = slot_end(m->view->state, slot, i);
    for (struct machine *at = m->items; at < m->items + m->count; at++) {
        uint64_t staying = at->copies - (old && old->agent == at->agent->number);
        uint64_t failed_there = failed && failed->agent == at->agent->number;
        uint64_t rank = staying << 34 | (uint64_t)at->offered << 33 | failed_there << 32 | at->tasks;
        rank |= (uint64_t)at->foreign << 63 | (uint64_t)is_avoided(ends, at->agent) << 62;
        if (rank >= best_rank || (at->offered && offered == OFFERED_PASS_OVER) || is_barred(m, slot, at->agent))
            continue;
        best = at;
        best_rank = rank;
    }
    return best;
}

/* Each attempt gets other ports. So a client with an old address does not reach another service. And a port that a
 * foreign process holds does not fail every attempt. */
static bool take(const struct machines *m, const struct slot *slot, const struct agent *agent, struct resources *ret) {
    const uint64_t seed[] = {slot->number, slot->attempt};
    struct resources free_now;
    unoffered(m, agent, &free_now);
    bool fits = resources_need_take_from(&m->version->policy.need, &free_now, hash64_of(seed, sizeof seed), ret) &&
                agent_fits(agent, ret);
    resources_done(&free_now);
    if (!fits) resources_done(ret);
    return fits;
}

const struct agent *machines_choose(struct machines *m, const struct slot *slot, enum offered offered,
                                    struct resources *ret_taken) {
    const struct planner_view *view = m->view;
    for (struct machine *best; (best = best_for(m, slot, offered));) {
        const struct agent *agent = best->agent;
        if (best->offered) {
            if (offered == OFFERED_WAIT || m->rescinded == MACHINES_RESCIND_MAX) return NULL;
            view->rescind(view->ctx, agent->number);
            m->rescinded++;
            best->offered = false;
        }
        bool taken = take(m, slot, agent, ret_taken);
        best->copies++;
        best->tasks++;
        if (!taken || best->copies == m->version->parsed->max_per_machine ||
            best->tasks >= view->places(view->ctx, agent->number))
            *best = m->items[--m->count];
        if (taken) return agent;
    }
    return NULL;
}

bool machines_left(const struct machines *m) {
    return m->count > 0;
}
