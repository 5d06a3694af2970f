/* SPDX-License-Identifier: Apache-2.0
 * Measures the time without a leader. Every master does so, because only the winner of the next election can record it.
 *
 * The gap starts at this master's last contact with a working leader. After a restart, that time comes from the disk.
 * The last command in the log limits the gap, because this master may have been cut off from a cluster that worked. */
#ifndef CONCLAVE_SCHEDULER_NODE_LEADER_GAP_H
#define CONCLAVE_SCHEDULER_NODE_LEADER_GAP_H

#include "scheduler/node/leader.h"

struct absent_voter {
    uint64_t id, ms;            /* how long it has not worked during the gap */
    uint64_t from_ms, until_ms; /* when it was first and last seen failing */
    enum master_fault fault;    /* the most specific one */
};

struct ended_gap { /* in monotonic time */
    uint64_t term; /* that has ended it */
    bool was_stopped;
    uint64_t paused_ms;  /* when this process was paused; 0: it was started during the gap */
    uint64_t running_ms; /* since when it has observed the gap */
    uint64_t ended_ms;   /* 0: there was no gap yet */
    struct absent_voter absent[REPLICA_MEMBERS_MAX];
};

struct leader_gap {   /* private except for `ended`; starts as all zero */
    uint64_t seen_ms; /* monotonic time of the last contact; 0: none since the start */
    uint64_t ticked_ms, probed_ms;
    uint64_t started_ms;
    uint64_t resumed_ms;          /* when this process last continued after a pause */
    uint64_t paused_ms, pause_ms; /* the start and length of its longest pause in this gap */
    uint64_t command_wall_ms;     /* of the last command, not counting the first of each term */
    uint64_t previous_leader;     /* 0: the cluster is new, or was restored */
    bool lacked_majority;
    struct absent_voter absent[REPLICA_MEMBERS_MAX];
    struct ended_gap ended; /* the last one that may have been a quorum loss */
};

struct gap_report {
    uint64_t previous_leader; /* 0: there is nothing to record */
    uint64_t duration_ms;
    const char *quorum_cause; /* NULL: it was an ordinary election */
    char quorum_text[256];
};

void leader_gap_tick(struct leader_gap *gap, const struct leader *lead, uint64_t now_ms);
/* Call these before the leader's role changes, and before each command is applied. */
void leader_gap_role_changes(struct leader_gap *gap, const struct leader *lead);
void leader_gap_command(struct leader_gap *gap, const struct state *state, const struct command *command);
/* Returns the time without a leader that counts as a quorum loss in any case. */
uint64_t leader_gap_limit_ms(const struct leader *lead);
/* Describes the gap that has just ended, because this master has become current. */
void leader_gap_report(const struct leader_gap *gap, const struct leader *lead, struct gap_report *ret);

#endif
