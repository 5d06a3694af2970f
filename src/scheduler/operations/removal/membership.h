/* SPDX-License-Identifier: Apache-2.0
 * Takes a master out of the Raft configuration, and predicts what that does to the quorum.
 *
 * As in voter_policy.h, a healthy voter leaves after a standby has its vote, and a failed one leaves first. Each step
 * follows from the configuration, so a new leader continues at any point. The replica's guard checks every change. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_MEMBERSHIP_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_MEMBERSHIP_H

#include "scheduler/node/parts.h"

struct departure {
    bool is_member, is_voter, works;
    bool is_last_voter;   /* and no standby can replace it */
    uint64_t successor;   /* the standby that gets its vote, or 0 */
    int tolerance_before; /* how many voters may fail; negative: there is no quorum */
    int tolerance_after;
};

struct departure departure_predict(const struct leader *lead, uint64_t id);
/* Starts the next change, whose result is seen in a later call. An error says what the removal is waiting for.
 * `is_noted` belongs to this function, and is false at the start of a term. */
int departure_advance(const struct master_parts *parts, uint64_t id, bool *is_noted, struct err *err);

#endif
