/* SPDX-License-Identifier: Apache-2.0
 * Tells the other masters why the leader transfers its leadership. The reason travels in a note and not in the log,
 * because the leader's disk may hang. Older masters discard the note. */
#ifndef CONCLAVE_CONSENSUS_REPLICA_HANDOVER_H
#define CONCLAVE_CONSENSUS_REPLICA_HANDOVER_H

#include "consensus/replica/local.h"

struct handover { /* the last one that was announced here; starts as all zero */
    uint64_t term;
    struct election_reason reason;
};

void handover_announce(const struct local *local, const struct replica_change *change);
/* Returns false if the note is not an announcement. */
bool handover_receive(struct handover *handover, const uint8_t *data, size_t len);
/* Returns why this master has campaigned in the term of `view`. */
struct election_reason handover_explain(const struct handover *handover, const struct guard_view *view);

#endif
