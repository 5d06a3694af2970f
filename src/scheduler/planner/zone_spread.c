/* SPDX-License-Identifier: Apache-2.0
 * The copies of a service spread over zones before they spread over machines. A slot counts for the zone of its newest
 * copy, from the moment at which that is proposed, so that the launches of one turn see each other.
 *
 * Agents without a zone count as one more zone. While no agent has one, nothing is counted. */
#include <string.h>

#include "scheduler/planner/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/drain.h"

#define RECOUNT_AGENTS_PER_MS 50   /* the pause between two counts of the zones grows with the cluster */
#define PIECE_AGENTS          5000 /* that are counted in one turn, in about a millisecond */

static uint64_t zone_key(const struct agent *agent) {
    return hash64_of(agent->zone, strlen(agent->zone)) + 3 * hash64_of(agent->region, strlen(agent->region));
}

/* ---- the zones of the cluster ---- */

void zones_agent_changed(struct planner *p, const struct agent *agent) {
    struct zone_tally *t = &p->zone_tally;
    if (*agent->zone && !p->zoned) p->zones_ms = 0;
    p->zones_stale |= p->zoned || *agent->zone || t->last;
    t->any |= *agent->zone && t->last;
}

bool zones_due(const struct planner *p) {
    return p->zone_tally.last || (p->zones_stale && p->now.mono_ms >= p->zones_ms);
}

static void tally_clear(struct zone_tally *t) {
    headcount_done(&t->zones);
    *t = (struct zone_tally){0};
}

/* Returns true when all agents are counted. */
static bool tally_go_on(struct zone_tally *t, const struct state *state) {
    for (unsigned n = 0; n <= PIECE_AGENTS; n++, t->agents++) {
        const struct agent *a = state_agent_next(state, t->last);
        if (!a) return true;
        t->last = a->number;
        t->any |= *a->zone != '\0';
        if (a->status == AGENT_ACTIVE && !agent_drains(a) && !agent_is_remote(state, a))
            headcount_add(&t->zones, zone_key(a));
    }
    return false;
}

bool zones_run(struct planner *p) {
    struct zone_tally *t = &p->zone_tally;
    if (!zones_due(p)) return true;
    if (!t->last) p->zones_stale = false;
    if (!tally_go_on(t, p->view.state)) return p->zoned;
    bool zoned = p->zoned || t->any;
    p->zone_count = zoned ? t->zones.count : 0;
    p->zones_stale &= zoned;
    p->zones_ms = p->now.mono_ms + t->agents / RECOUNT_AGENTS_PER_MS;
    tally_clear(t);
    struct service_note *note;
    for (uint64_t number = 0; zoned && !p->zoned && (note = slab_next(&p->services, number, &number)); number++)
        walk_begin(p, note);
    p->zoned = zoned;
    return true;
}

void zones_reset(struct planner *p) {
    slab_done(&p->zoned_slots);
    tally_clear(&p->zone_tally);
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
