/* SPDX-License-Identifier: Apache-2.0
 * Why a master has campaigned. Masters send the numbers of the transfers to each other, so only append to the list. */
#ifndef CONCLAVE_CONSENSUS_RAFT_ELECTION_CAUSE_H
#define CONCLAVE_CONSENSUS_RAFT_ELECTION_CAUSE_H

#define ELECTION_USER_BYTES 128

enum election_cause {
    ELECTION_START, /* it has known no leader since its start */
    ELECTION_SILENCE,
    ELECTION_CONNECTION_LOST,
    ELECTION_QUORUM_LOST, /* it was the previous leader itself */
    ELECTION_TRANSFER,    /* for an unknown reason; all later causes are transfers too */
    ELECTION_OPERATOR,
    ELECTION_SHUTDOWN,
    ELECTION_DISK_HUNG,
    ELECTION_DISK_SLOW,
    ELECTION_DISK_FULL,
    ELECTION_AGENTS_UNREACHABLE,
    ELECTION_VOTER_PLACEMENT,
    ELECTION_CAUSES
};

struct election_reason {
    enum election_cause cause;
    char user[ELECTION_USER_BYTES]; /* who asked for the transfer; may be empty */
};

#endif
