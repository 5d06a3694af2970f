/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs in the placement of voters. Most hide a fact from the policy, as if it did not check that fact. */
#include "../../../mutants/mutant.h"
#include "scheduler/node/voter_policy.h"

__typeof__(voter_policy_next) __real_voter_policy_next, __wrap_voter_policy_next;
__typeof__(voter_policy_fatal_zone) __real_voter_policy_fatal_zone, __wrap_voter_policy_fatal_zone;

static void facts_distort(struct voter_facts *m) {
    if (MUTANT(ZONES_IGNORED)) m->zone = 0;
    if (MUTANT(ZONE_GUESSED) && m->zone == 0) m->zone = HEALTH_MASTERS_MAX;
    if (MUTANT(STEADY_UNAWAITED)) m->working_ms = UINT64_MAX;
    if (MUTANT(FAILURE_UNAWAITED) && m->failing_ms > 0) m->failing_ms = UINT64_MAX;
    if (MUTANT(PIN_IGNORED)) m->pinned = false;
    if (MUTANT(DEMOTION_IGNORED) && !m->voter && m->works) m->awaits_vote = m->promotable = true;
}

struct voter_step __wrap_voter_policy_next(const struct voter_view *view) {
    if (mutant_planted == MUTANT_NONE) return __real_voter_policy_next(view);
    struct voter_view seen = *view;
    unsigned down = 0;
    for (unsigned i = 0; i < seen.count; i++) {
        facts_distort(&seen.masters[i]);
        down += seen.masters[i].voter && !seen.masters[i].works;
    }
    if (MUTANT(OFF_IGNORED) && seen.replace_ms == 0) seen.replace_ms = 1;
    struct voter_step step = __real_voter_policy_next(&seen);
    uint32_t leaving = voter_set_current(&seen) & ~voter_set_best(&seen);
    if (MUTANT(HEALTHY_DEMOTED_FIRST) && step.action == VOTER_PROMOTE && leaving)
        return (struct voter_step){.action = VOTER_DEMOTE, .index = (unsigned)__builtin_ctz(leaving)};
    if (MUTANT(LEADER_STAYS) && step.action == VOTER_TRANSFER) step.action = VOTER_DEMOTE;
    if (MUTANT(ONE_FAILURE_ONLY) && step.action == VOTER_BEGIN && down > 1) step.action = VOTER_WAIT;
    if (MUTANT(REMOVAL_UNSEEN) && seen.count < seen.goal.masters) step.goal.voters = seen.goal.voters;
    return step;
}

uint32_t __wrap_voter_policy_fatal_zone(const struct voter_view *view) {
    return MUTANT(FATAL_ZONE_UNTOLD) ? 0 : __real_voter_policy_fatal_zone(view);
}
