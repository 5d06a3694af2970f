/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/spread.h"

#include "scheduler/reader/misfits.h"
#include "scheduler/state/domains.h"

#define ZONES_MAX  64  /* a service that lies in more is spread widely enough */
#define ZONE_LOOKS 256 /* at machines, for an emptier zone: the planner's search is not sure to go further either */

struct zones {
    unsigned count;
    bool overflowed;
    uint32_t most; /* copies on one machine */
    struct zone_copies {
        uint32_t copies, most;
        const struct agent *fullest; /* has `most` of them */
    } items[ZONES_MAX], *top;
};

static struct zone_copies *zone_of(struct zones *zones, const struct agent *agent) {
    for (unsigned i = 0; i < zones->count; i++)
        if (agents_share_zone(zones->items[i].fullest, agent)) return &zones->items[i];
    return NULL;
}

static void copy_count(struct zones *zones, const struct agent *agent, uint32_t on_agent) {
    struct zone_copies *zone = zone_of(zones, agent);
    zones->overflowed |= !zone && zones->count == ZONES_MAX;
    if (zones->overflowed) return;
    if (!zone) *(zone = &zones->items[zones->count++]) = (struct zone_copies){.fullest = agent};
    zone->copies++;
    if (on_agent > zone->most) zone->most = on_agent, zone->fullest = agent;
    if (on_agent > zones->most) zones->most = on_agent;
    if (!zones->top || zone->copies > zones->top->copies) zones->top = zone;
}

/* Looks for a machine to which the planner would move a copy: in an emptier zone, or an emptier one in its zone. */
static void roomy_find(const struct view *view, const struct version *version, struct zones *zones, int64_t *budget,
                       struct spread *ret) {
    const struct service *service = state_service(view->state, version->service);
    const struct agent *a = NULL;
    if (!zones->top || zones->top->copies < 2 || zones->overflowed) return;
    for (unsigned looks = 0; *budget > 0 && (zones->most > 1 || looks < ZONE_LOOKS); looks++) {
        if (!(a = state_agent_next(view->state, a ? a->number : 0))) return;
        const struct zone_copies *zone = zone_of(zones, a);
        bool by_zone = (zone ? zone->copies : 0) + 2 <= zones->top->copies;
        bool emptier = by_zone || (zone && service_copies_on(service, a->number) + 2 <= zone->most);
        *budget -= emptier || zones->most > 1;
        if (!emptier || a->vacating || misfit_of(view, version, a).misfit != MISFIT_NONE) continue;
        ret->crowded = (by_zone ? zones->top : zone)->fullest;
        ret->zone_copies = by_zone ? zones->top->copies : 0;
        ret->roomy = a;
        return;
    }
}

struct spread spread_of(const struct view *view, const struct service *service, int64_t *budget) {
    const struct version *version = state_version(view->state, service->version);
    struct spread spread = {0};
    struct zones zones = {0};
    bool movable = !policy_has_home(&version->policy) && service->replacing == 0 && !version->parsed->global;
    if (service->job || service->phase != SERVICE_STEADY) return spread;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *task = state_task(view->state, slot->task);
        const struct agent *agent = task ? state_agent(view->state, task->agent) : NULL;
        movable &= slot->failures < 2; /* such a copy may have fled the machine that has capacity: avoidance.h */
        if (!agent || !slot_wanted(service, slot)) continue;
        if (agent->vacating && !version->parsed->global && spread.awaiting_window++ == 0) spread.vacating = agent;
        /* Attributes change only when the agent registers. */
        const char *unmet = agent->registered > task->launch.index ? placement_unmet(version, agent) : NULL;
        if (unmet && spread.misplaced++ == 0) {
            spread.misplaced_on = agent;
            spread.constraint = unmet;
        }
        if (movable) copy_count(&zones, agent, service_copies_on(service, agent->number));
    }
    if (movable) roomy_find(view, version, &zones, budget, &spread);
    return spread;
}
