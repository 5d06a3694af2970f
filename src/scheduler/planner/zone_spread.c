/* SPDX-License-Identifier: Apache-2.0
 * The copies of a service spread over zones before they spread over machines. A slot counts for the zone of its newest
 * copy, from the moment at which that is proposed, so that the launches of one turn see each other.
 *
 * Agents without a zone count as one more zone. While no agent has one, nothing is counted. */
#include <string.h>

#include "scheduler/planner/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"

#define RECOUNT_AGENTS_PER_MS 50 /* the pause between two counts of the zones grows with the cluster */

static uint64_t zone_key(const struct agent *agent) {
    return hash64_of(agent->zone, strlen(agent->zone)) + 3 * hash64_of(agent->region, strlen(agent->region));
}

/* ---- the zones of the cluster ---- */

void zones_agent_changed(struct planner *p, const struct agent *agent) {
    if (*agent->zone && !p->zoned) p->zones_ms = 0;
    p->zones_stale |= p->zoned || *agent->zone;
}

bool zones_due(const struct planner *p) {
    return p->zones_stale && p->now.mono_ms >= p->zones_ms;
}

void zones_run(struct planner *p) {
    struct headcount zones = {0};
    uint32_t agents = 0;
    bool zoned = p->zoned;
    if (!zones_due(p)) return;
    for (const struct agent *a = NULL; !zoned && (a = state_agent_next(p->view.state, a ? a->number : 0));)
        zoned = *a->zone != '\0';
    for (const struct agent *a = NULL; zoned && (a = state_agent_next(p->view.state, a ? a->number : 0)); agents++)
        if (a->status == AGENT_ACTIVE && !agent_drains(a) && !agent_is_remote(p->view.state, a))
            headcount_add(&zones, zone_key(a));
    p->zone_count = zones.count;
    p->zones_stale = false;
    p->zones_ms = p->now.mono_ms + agents / RECOUNT_AGENTS_PER_MS;
    headcount_done(&zones);
    struct service_note *note;
    for (uint64_t number = 0; zoned && !p->zoned && (note = slab_next(&p->services, number, &number)); number++)
        walk_begin(p, note);
    p->zoned = zoned;
}

void zones_reset(struct planner *p) {
    slab_done(&p->zoned_slots);
    p->zoned = false;
    p->zones_stale = p->leads;
    p->zones_ms = 0;
}

/* ---- slots ---- */

void zone_slot_set(struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent) {
    uint64_t *known = slab_get(&p->zoned_slots, slot);
    if (known) headcount_drop(&note->zones, *known);
    if (known) slab_drop(&p->zoned_slots, slot);
    if (!agent || !p->zoned) return;
    known = slab_put(&p->zoned_slots, slot);
    *known = zone_key(agent);
    headcount_add(&note->zones, *known);
}

void zone_slot_follow(struct planner *p, struct service_note *note, uint64_t number) {
    const struct state *state = p->view.state;
    if (!p->zoned) return;
    const struct slot *slot = state_slot(state, number);
    const struct task *copy = slot ? state_task(state, slot->task ? slot->task : slot->old_task) : NULL;
    zone_slot_set(p, note, number, copy ? state_agent(state, copy->agent) : NULL);
}

/* Returns the copies in the emptiest zone of the cluster. */
static uint32_t least_of(const struct planner *p, struct headcount *t) {
    return t->count < p->zone_count ? 0 : headcount_least(t);
}

uint32_t zone_crowding(const struct planner *p, struct service_note *note, uint64_t slot, const struct agent *agent) {
    if (!p->zoned) return 0;
    const uint64_t *own = slab_get(&p->zoned_slots, slot);
    uint64_t zone = zone_key(agent);
    uint32_t copies = headcount_get(&note->zones, zone) - (own && *own == zone), least = least_of(p, &note->zones);
    if (own && least == headcount_get(&note->zones, *own)) least--; /* the slot's own copy is about to go */
    return copies > least ? copies - least : 0;
}
