/* SPDX-License-Identifier: Apache-2.0
 * Describes the cause of an election. Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_ELECTION_TEXT_H
#define CONCLAVE_SCHEDULER_NODE_ELECTION_TEXT_H

#include "consensus/replica.h"

#define ELECTION_TEXT_BYTES (ELECTION_USER_BYTES + 40)

/* Returns a stable word for programs, such as "hung-disk". */
const char *election_cause_name(enum election_cause cause);
/* Returns a clause that follows "Master N became the leader: ". It need not be in `ret`. */
const char *election_reason_text(const struct election_reason *reason, char ret[ELECTION_TEXT_BYTES]);

#endif
