/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/spread.h"

#include "scheduler/reader/misfits.h"
#include "scheduler/state/domains.h"

static const struct agent *roomy_find(const struct view *view, const struct version *version,
                                      const struct agent *crowded, uint32_t most, int64_t *budget) {
    const struct service *service = state_service(view->state, version->service);
    for (const struct agent *a = NULL; *budget > 0 && (a = state_agent_next(view->state, a ? a->number : 0));) {
        --*budget;
        if (a->vacating || !agents_share_zone(a, crowded)) continue; /* a copy would not go there */
        if (service_copies_on(service, a->number) + 2 <= most && misfit_of(view, version, a).misfit == MISFIT_NONE)
            return a;
    }
    return NULL;
}

struct spread spread_of(const struct view *view, const struct service *service, int64_t *budget) {
    const struct version *version = state_version(view->state, service->version);
    struct spread spread = {0};
    bool movable = version->policy.mount_count == 0 && service->replacing == 0;
    uint32_t most = 1;
    if (service->job || service->phase != SERVICE_STEADY) return spread;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *task = state_task(view->state, slot->task);
        const struct agent *agent = task ? state_agent(view->state, task->agent) : NULL;
        movable &= slot->failures == 0; /* such a copy may have fled the machine that has room */
        if (!agent || !slot_wanted(service, slot)) continue;
        if (agent->vacating && !version->parsed->global && spread.awaiting_window++ == 0) spread.vacating = agent;
        /* Attributes change only when the agent registers. */
        const char *unmet = agent->registered > task->launch.index ? placement_unmet(version, agent) : NULL;
        if (unmet && spread.misplaced++ == 0) {
            spread.misplaced_on = agent;
            spread.constraint = unmet;
        }
        if (service_copies_on(service, agent->number) <= most) continue;
        most = service_copies_on(service, agent->number);
        spread.crowded = agent;
    }
    spread.roomy = spread.crowded && movable ? roomy_find(view, version, spread.crowded, most, budget) : NULL;
    if (!spread.roomy) spread.crowded = NULL;
    return spread;
}
