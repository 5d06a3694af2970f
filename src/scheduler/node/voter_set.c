/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/voter_set.h"

#define SHRINK_VOTERS_MIN 4

/* The facts as sets. Learners that only an operator may promote are in none of them. */
struct groups {
    uint32_t voters, standbys;
    uint32_t working, recovering;
    uint32_t connected; /* working, with working links to all working voters */
    uint32_t failed;    /* for long enough to be replaced */
    uint32_t steady;    /* working for long enough to replace a healthy voter */
    uint32_t promotable, pinned, demoting, leader, last_standby;
    uint32_t zone_unknown, zone_pending;
};

static struct groups groups_of(const struct voter_view *view) {
    struct groups g = {0};
    for (unsigned i = 0; i < view->count; i++) {
        const struct voter_facts *m = &view->masters[i];
        const uint32_t bit = 1u << i;
        if (m->voter)
            g.voters |= bit;
        else if (m->awaits_vote)
            g.standbys |= bit;
        else
            continue;
        /* A new leader continues a demotion without waiting again. */
        bool overdue = m->failing_ms >= view->replace_ms || (m->demoting && m->failing_ms > 0);
        if (m->works) g.working |= bit;
        if (m->works && !m->link_broken) g.connected |= bit;
        if (m->works && m->working_ms >= view->replace_ms) g.steady |= bit;
        if (!m->works && m->failing_ms == 0) g.recovering |= bit;
        if (!m->works && view->replace_ms > 0 && overdue) g.failed |= bit;
        if (m->promotable && !m->voter) g.promotable |= bit;
        if (m->pinned && m->voter) g.pinned |= bit;
        if (m->demoting) g.demoting |= bit;
        if (m->leader) g.leader |= bit;
        if (m->id == view->goal.standby) g.last_standby |= bit;
        if (m->zone == 0) g.zone_unknown |= bit;
        if (m->zone_pending) g.zone_pending |= bit;
    }
    return g;
}

uint32_t voter_set_current(const struct voter_view *view) {
    return groups_of(view).voters;
}

uint32_t voter_set_standbys(const struct voter_view *view) {
    return groups_of(view).standbys;
}

/* ---- zones ---- */

static uint32_t largest_zone(const struct voter_view *view, uint32_t set) {
    uint32_t zones[HEALTH_MASTERS_MAX + 1] = {0}, largest = 0;
    for (unsigned i = 0; i < view->count; i++) {
        unsigned zone = view->masters[i].zone;
        if (zone == 0 || !voter_set_has(set, i)) continue;
        zones[zone] |= 1u << i;
        if (voter_set_size(zones[zone]) > voter_set_size(largest)) largest = zones[zone];
    }
    return largest;
}

/* Returns how many zones can fail, whichever they are, if only the masters in `alive` count. */
static unsigned zone_tolerance(const struct voter_view *view, uint32_t set, uint32_t alive) {
    uint32_t left = set & alive;
    for (unsigned lost = 0;; lost++) {
        uint32_t zone = largest_zone(view, left);
        left &= ~zone;
        if (zone == 0 || voter_set_size(left) <= voter_set_size(set) / 2) return lost;
    }
}

uint32_t voter_set_fatal_zone(const struct voter_view *view, uint32_t set) {
    return zone_tolerance(view, set, set) == 0 ? largest_zone(view, set) : 0;
}

bool voter_set_is_spread(const struct voter_view *view, uint32_t set) {
    return !(set & groups_of(view).zone_unknown) && zone_tolerance(view, set, set) > 0;
}

/* ---- the order of sets ---- */

/* A higher rank is better. Each criterion is one digit, and the first is the most significant. */
static uint64_t rank_of(const struct voter_view *view, const struct groups *g, uint32_t set) {
    bool zones_count = !(g->working & g->zone_unknown);
    const unsigned criteria[] = {
        voter_set_size(set & g->working),
        voter_set_size(set & g->connected),
        zones_count ? zone_tolerance(view, set, g->working) : 0,
        voter_set_size(set & g->voters), /* the fewest changes */
        !(set & g->demoting),
        zones_count ? zone_tolerance(view, set, set) : 0, /* once the failed voters are back */
        (set & g->leader) != 0,
        !(set & g->last_standby), /* replacing a master keeps the same standby */
    };
    uint64_t rank = 0;
    for (unsigned i = 0; i < sizeof criteria / sizeof *criteria; i++)
        rank = rank * (HEALTH_MASTERS_MAX + 1) + criteria[i];
    return rank;
}

bool voter_set_is_better(const struct voter_view *view, uint32_t set, uint32_t other) {
    const struct groups g = groups_of(view);
    return rank_of(view, &g, set) > rank_of(view, &g, other);
}

/* ---- the sets to choose from ---- */

struct choice {
    unsigned size;
    uint32_t may_leave, may_enter;
};

static struct choice choice_when_even(const struct voter_view *view, const struct groups *g) {
    unsigned voters = voter_set_size(g->voters);
    /* The quorum does not grow with this promotion, so even a standby that is not stable yet can only help. */
    if (g->promotable) return (struct choice){.size = voters + 1, .may_enter = g->promotable};
    bool has_surplus = view->goal.voters > 0 && voters > view->goal.voters && voters >= SHRINK_VOTERS_MIN;
    /* These states end within seconds, and may change the decision. */
    bool unsettled = g->recovering || (g->working & (g->standbys | g->zone_pending));
    if (!has_surplus || unsettled || view->replace_ms == 0) return (struct choice){.size = voters};
    uint32_t down = g->voters & ~g->working, kept = g->pinned & ~g->failed;
    return (struct choice){.size = voters - 1, .may_leave = (down ? down : g->voters) & ~kept};
}

static struct choice choice_when_odd(const struct voter_view *view, const struct groups *g) {
    unsigned voters = voter_set_size(g->voters);
    uint32_t failed = g->voters & g->failed;
    if (failed && voters > 1)
        return (struct choice){.size = voters, .may_leave = failed, .may_enter = g->promotable & g->working};
    /* The next promotion enlarges the quorum, so the new voter must count in every majority. */
    uint32_t ready = g->promotable & g->connected;
    if (voter_set_size(ready) >= 2) return (struct choice){.size = voters + 2, .may_enter = ready};
    bool may_swap = view->stores_goal && view->replace_ms > 0 && !g->zone_unknown && !(g->voters & ~g->connected);
    if (!may_swap) return (struct choice){.size = voters};
    return (struct choice){.size = voters, .may_leave = g->voters & ~g->pinned, .may_enter = ready & g->steady};
}

uint32_t voter_set_best(const struct voter_view *view) {
    const struct groups g = groups_of(view);
    const struct choice choice = voter_set_size(g.voters) % 2 ? choice_when_odd(view, &g) : choice_when_even(view, &g);
    uint32_t best = 0;
    uint64_t best_rank = 0;
    for (uint32_t set = 1; set < 1u << view->count; set++) {
        if (((set ^ g.voters) & ~(choice.may_leave | choice.may_enter)) || voter_set_size(set) != choice.size) continue;
        uint64_t rank = rank_of(view, &g, set);
        if (best && rank <= best_rank) continue;
        best = set;
        best_rank = rank;
    }
    return best ? best : g.voters;
}
