/* SPDX-License-Identifier: Apache-2.0
 * What one leader must tell the next about the placement of voters. scheduler/node/voter_policy.h has the rules. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOTER_GOAL_H
#define CONCLAVE_SCHEDULER_STATE_VOTER_GOAL_H

#include <stdbool.h>
#include <stdint.h>

#define VOTER_GOAL_LEVEL 5

/* These values are stored. The voters are "spread" if they keep a quorum after the loss of any one zone. */
enum voter_spread {
    VOTERS_NOT_SPREAD = 0,
    VOTERS_SPREAD = 1,
    VOTERS_WERE_SPREAD = 2, /* until the leader began to change them */
    VOTERS_SPREAD_LOST = 3, /* its changes have ended with a fatal zone, which is an alarm */
};

struct voter_goal {   /* all zeros until the cluster has had a standby */
    uint32_t voters;  /* the intended number */
    uint32_t masters; /* the number of members when this was stored, which reveals a later removal */
    uint32_t spread;  /* enum voter_spread */
    uint64_t standby; /* the master that was last the only standby */
};

static inline bool voter_goals_equal(struct voter_goal a, struct voter_goal b) {
    return a.voters == b.voters && a.masters == b.masters && a.spread == b.spread && a.standby == b.standby;
}

struct state;
struct voter_goal state_voter_goal(const struct state *state);
/* Only apply and a restore may call this. */
void voter_goal_put(struct state *state, struct voter_goal goal);

#endif
