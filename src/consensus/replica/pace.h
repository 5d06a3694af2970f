/* SPDX-License-Identifier: Apache-2.0
 * How long each member takes for a sync, and how far away it is. The guard's waits follow from that (waits.h).
 *
 * A master times its own durable writes, and tells the median of the last three with its pings. So one write that
 * hangs changes nothing, while a disk that turns slow is known after one entry and its seal, or after one vote. */
#ifndef CONCLAVE_CONSENSUS_PACE_H
#define CONCLAVE_CONSENSUS_PACE_H

#include <stdint.h>

#include "consensus/replica/local.h"
#include "consensus/replica/peer_healths.h"

#define PACE_SYNCS 3u

struct pace {
    const struct local *local;
    const struct peer_healths *healths;
    uint64_t syncs_us[PACE_SYNCS]; /* the latest, in turn */
    uint64_t count;                /* of all that were noted */
    uint64_t groups, groups_us;    /* writes of the log at the last tick, and their time */
};

void pace_init(struct pace *p, const struct local *local, const struct peer_healths *healths);
/* Notes the writes of the log that have ended. */
void pace_tick(struct pace *p);
/* Notes `count` other durable writes, which took `us` together. */
void pace_note_syncs(struct pace *p, uint64_t count, uint64_t us);
/* What each PING says: peer_health.sync_us. */
uint32_t pace_own_sync_us(const struct pace *p);

/* Of any member, ourselves included. -1: it is not connected, or has not told. */
int64_t pace_sync_ms(const struct pace *p, uint64_t id);
int64_t pace_round_trip_ms(const struct pace *p, uint64_t id);
struct guard_pace pace_of(const struct pace *p, uint64_t id);

#endif
