/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/voter_policy.h"

static struct voter_step step_for(enum voter_action action, unsigned index) {
    return (struct voter_step){.action = action, .index = index};
}

static unsigned first_of(uint32_t set) {
    return (unsigned)__builtin_ctz(set);
}

/* Brings the member records in line with what has happened. */
static struct voter_step record_step(const struct voter_view *view, uint32_t best) {
    for (unsigned i = 0; i < view->count; i++) {
        const struct voter_facts *m = &view->masters[i];
        if (m->voter && m->awaits_vote) return step_for(VOTER_RECORD_PROMOTED, i);
        if (m->demoting && !m->voter) return step_for(VOTER_RECORD_DEMOTED, i);
        if (m->demoting && voter_set_has(best, i) && (m->works || !view->replace_ms)) return step_for(VOTER_CANCEL, i);
        if (m->pinned && !m->voter) return step_for(VOTER_UNPIN, i);
    }
    return step_for(VOTER_WAIT, 0);
}

static struct voter_step demotion_step(const struct voter_view *view, unsigned i) {
    if (view->masters[i].leader) return step_for(VOTER_TRANSFER, i);
    return step_for(view->masters[i].demoting ? VOTER_DEMOTE : VOTER_BEGIN, i);
}

static struct voter_step role_step(const struct voter_view *view, uint32_t best) {
    uint32_t voters = voter_set_current(view), leaving = voters & ~best, entering = best & ~voters;
    if (leaving && (!entering || !view->masters[first_of(leaving)].works))
        return demotion_step(view, first_of(leaving));
    if (!entering) return step_for(VOTER_WAIT, 0);
    unsigned next = first_of(entering);
    for (unsigned i = next + 1; i < view->count; i++)
        if (voter_set_has(entering, i) && voter_set_is_better(view, voters | 1u << i, voters | 1u << next)) next = i;
    return step_for(VOTER_PROMOTE, next);
}

/* ---- the stored goal; `changing` means that the leader is about to change a role ---- */

static uint32_t intended_voters(const struct voter_view *view, bool changing) {
    unsigned voters = voter_set_size(voter_set_current(view));
    unsigned available = voters + voter_set_size(voter_set_standbys(view));
    if (voters % 2 || view->goal.voters == 0) return voters;
    /* This is stored before the promotion, because an operator's removal may follow immediately. */
    if (changing && view->goal.voters == voters) return voters + 1;
    bool was_removed = view->count < view->goal.masters;
    if (!was_removed || available >= view->goal.voters || available < 3) return view->goal.voters;
    return available % 2 ? available : available - 1;
}

static uint32_t spread_of(const struct voter_view *view, bool changing) {
    uint32_t voters = voter_set_current(view);
    bool has_fatal_zone = voter_set_fatal_zone(view, voters) != 0;
    if (view->replace_ms == 0 || voter_set_size(voters) == 1) return VOTERS_NOT_SPREAD;
    /* A restarted leader does not know the zone of a dead voter, so it relies on the record. */
    if (voter_set_is_spread(view, voters) || (view->goal.spread == VOTERS_SPREAD && !has_fatal_zone))
        return changing ? VOTERS_WERE_SPREAD : VOTERS_SPREAD;
    if (view->goal.spread == VOTERS_SPREAD) return VOTERS_NOT_SPREAD; /* an operator has done this */
    bool is_halfway = changing && voter_set_size(voters) % 2 == 0;
    if (view->goal.spread == VOTERS_WERE_SPREAD && has_fatal_zone && !is_halfway) return VOTERS_SPREAD_LOST;
    return view->goal.spread;
}

static struct voter_goal goal_of(const struct voter_view *view, bool changing) {
    uint32_t standbys = voter_set_standbys(view);
    struct voter_goal goal = view->goal;
    if (!view->stores_goal || (goal.voters == 0 && !standbys)) return goal;
    goal.voters = intended_voters(view, changing);
    goal.masters = view->count;
    goal.spread = spread_of(view, changing);
    if (voter_set_size(standbys) == 1 && voter_set_size(voter_set_current(view)) % 2)
        goal.standby = view->masters[first_of(standbys)].id;
    return goal;
}

struct voter_step voter_policy_next(const struct voter_view *view) {
    uint32_t best = voter_set_best(view);
    struct voter_step step = record_step(view, best);
    if (step.action != VOTER_WAIT) return step;
    step = role_step(view, best);
    const struct voter_goal goal = goal_of(view, step.action != VOTER_WAIT);
    if (!voter_goals_equal(goal, view->goal)) return (struct voter_step){.action = VOTER_RECORD_GOAL, .goal = goal};
    return step;
}

static bool could_be_spread(const struct voter_view *view) {
    uint32_t voters = voter_set_current(view), available = voters | voter_set_standbys(view);
    for (uint32_t set = available; set != 0; set = (set - 1) & available)
        if (voter_set_size(set) == voter_set_size(voters) && voter_set_is_spread(view, set)) return true;
    return false;
}

uint32_t voter_policy_fatal_zone(const struct voter_view *view) {
    if (view->replace_ms == 0) return 0;
    bool is_reported = view->stores_goal ? spread_of(view, true) == VOTERS_SPREAD_LOST : could_be_spread(view);
    return is_reported ? voter_set_fatal_zone(view, voter_set_current(view)) : 0;
}
