/* SPDX-License-Identifier: Apache-2.0
 * Computes the best set of voters. Pure. In a set, bit i stands for masters[i].
 *
 * A standby is a learner that joined with a token, or that the leader demoted. Only standbys are promoted.
 *
 * The size of the set comes first. An even number of voters tolerates no more failures than one voter less, so one
 * standby is promoted to make the number odd, and otherwise two are promoted together. An even number that is above
 * the intended number shrinks by one, but never to a single voter, which would hold the only copy of new entries.
 *
 * Among the sets of that size, the best one tolerates the most master failures, then the most zone failures, and then
 * needs the fewest changes. */
#ifndef CONCLAVE_SCHEDULER_NODE_VOTER_SET_H
#define CONCLAVE_SCHEDULER_NODE_VOTER_SET_H

#include <stdbool.h>
#include <stdint.h>

#include "scheduler/state/voter_goal.h"
#include "wire/health/masters.h"

struct voter_facts {
    uint64_t id;
    bool voter, leader;
    bool awaits_vote, demoting, pinned; /* from its member record */
    bool promotable;                    /* it has the log and the secret keys, and the membership guard accepts it */
    bool works;                         /* this and the next three are from wire/health/masters.h */
    bool link_broken;                   /* to a working voter */
    uint64_t failing_ms;                /* 0 while it is recovering */
    uint64_t working_ms;
    unsigned zone;     /* equal for the masters of one zone, and at most HEALTH_MASTERS_MAX; 0: unknown */
    bool zone_pending; /* it has not yet reported whether it has a zone */
};

struct voter_view {
    struct voter_facts masters[HEALTH_MASTERS_MAX];
    unsigned count;
    uint64_t replace_ms; /* 0: no voter is ever demoted */
    /* Below VOTER_GOAL_LEVEL, a leader cannot tell an operator's promotion from an unfinished swap. So it demotes only
     * failed voters there. */
    bool stores_goal;
    struct voter_goal goal;
};

static inline bool voter_set_has(uint32_t set, unsigned i) {
    return (set >> i) & 1;
}

static inline unsigned voter_set_size(uint32_t set) {
    return (unsigned)__builtin_popcount(set);
}

uint32_t voter_set_current(const struct voter_view *view);
uint32_t voter_set_standbys(const struct voter_view *view);
uint32_t voter_set_best(const struct voter_view *view);
/* Compares two sets of the same size. */
bool voter_set_is_better(const struct voter_view *view, uint32_t set, uint32_t other);

/* Returns the voters of a zone without which `set` has no quorum even if all other masters work; 0 if none is known. */
uint32_t voter_set_fatal_zone(const struct voter_view *view, uint32_t set);
/* Returns whether all zones in `set` are known, and none is fatal. */
bool voter_set_is_spread(const struct voter_view *view, uint32_t set);

#endif
