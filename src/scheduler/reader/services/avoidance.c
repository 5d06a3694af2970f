/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/avoidance.h"

#include "scheduler/state/drain.h"

bool avoidance_has(const struct avoidance *avoidance, const struct agent *agent) {
    for (unsigned i = 0; i < avoidance->count; i++)
        if (avoidance->agents[i] == agent) return true;
    return false;
}

/* A machine that takes no tasks anyway is not worth a word. */
static void avoidance_add(struct avoidance *avoidance, const struct agent *agent, const struct task *end) {
    if (!agent || agent->status != AGENT_ACTIVE || agent_drains(agent)) return;
    if (avoidance->count == AVOIDED_MAX || avoidance_has(avoidance, agent)) return;
    if (avoidance->count == 0) avoidance->witness = end;
    avoidance->agents[avoidance->count++] = agent;
}

/* Only a copy that is up elsewhere shows that the machine made the difference. */
static void copy_see(const struct state *state, const struct service *service, const struct slot *slot,
                     struct avoidance *ret) {
    if (slot->failures < 2 || !slot->ready_ms || !slot_wanted(service, slot)) return;
    for (unsigned i = 0; i < slot->failures && i < SLOT_ENDS; i++) {
        const struct task *end = slot_end(state, slot, i);
        if (end && end->state == TASK_FAILED && service_copies_on(service, end->agent) == 0)
            avoidance_add(ret, state_agent(state, end->agent), end);
    }
}

static const struct task *last_failure_on(const struct state *state, const struct service *job, uint32_t agent) {
    for (const struct slot *run = NULL; (run = service_slot_before(job, run));) {
        const struct task *end = slot_end(state, run, 0);
        if (end && end->agent == agent && end->state == TASK_FAILED) return end;
    }
    return NULL;
}

struct avoidance avoidance_of(const struct view *view, const struct service *service) {
    struct avoidance found = {0};
    size_t count = 0;
    if (service->stopped || service->removed) return found;
    const struct avoided *avoided = service->job ? soft_avoided(view->soft, service->number, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        avoidance_add(&found, state_agent(view->state, avoided[i].agent),
                      last_failure_on(view->state, service, avoided[i].agent));
    for (const struct slot *slot = NULL; !service->job && (slot = service_slot_after(service, slot));)
        copy_see(view->state, service, slot, &found);
    return found;
}
