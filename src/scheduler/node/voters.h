/* SPDX-License-Identifier: Apache-2.0
 * Collects the facts for voter_policy.h on the leader, and carries out its steps. */
#ifndef CONCLAVE_SCHEDULER_NODE_VOTERS_H
#define CONCLAVE_SCHEDULER_NODE_VOTERS_H

#include "scheduler/node/members.h"

struct voters { /* The owner sets the first two members, and zeros the rest. */
    struct leader *lead;
    struct members *members;
    bool recording;       /* a record that does not block other membership changes is being committed */
    uint64_t transfer_ms; /* the earliest time of the next leadership transfer */
};

/* Starts at most one step. No membership change may be in progress. */
void voters_tick(struct voters *voters, const struct replica_status *status, uint64_t now_ms);

/* Logs that an operator is about to promote the learner `id`, so that no leader undoes that. It requires
 * VOTER_GOAL_LEVEL, and otherwise behaves like leader_propose. */
int voters_pin(struct leader *lead, uint64_t id, proposal_done done, void *ctx);

void voters_alarms(const struct leader *lead, struct alarms *ret); /* VOTERS_NOT_SPREAD */

#endif
