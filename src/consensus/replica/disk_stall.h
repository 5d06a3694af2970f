/* SPDX-License-Identifier: Apache-2.0
 * Notices when the disk finishes the writes of the log late or not at all, and makes a leader hand over.
 *
 * Such a leader holds up every change, because the core commits only what it has stored itself. It still sends
 * heartbeats, so no follower would campaign.
 *
 * Slow writes add their time to a debt, and each fast one takes a quarter off. The disk is slow from a debt that one
 * write alone cannot cause. Every master tells the others whether it has any debt to speak of, and a slow leader
 * hands over only if a majority of the voters has none. Otherwise each commit would still wait for a slow disk. */
#ifndef CONCLAVE_CONSENSUS_DISK_STALL_H
#define CONCLAVE_CONSENSUS_DISK_STALL_H

#include <stdint.h>

#include "base/alarms.h"
#include "consensus/log/disk.h"
#include "consensus/replica/disk_probe.h"
#include "consensus/replica/local.h"
#include "consensus/replica/member_change.h"
#include "consensus/replica/peer_healths.h"

#define DISK_STALL_MS      3000u
#define DISK_SLOW_WRITE_MS 500u

struct disk_stall {
    struct local *local;
    const struct peer_healths *healths;
    struct member_change *change;
    struct disk_prober probe;
    char disk[DISK_DESCRIPTION_BYTES]; /* for alarms */
    uint64_t looked_ms, handed_ms;
    uint64_t writes, writes_us; /* that were finished at the last look, and their time */
    uint64_t waited_ms;         /* for the next one */
    uint64_t debt_ms;
    uint64_t slow_write_ms, slow_write_at_ms; /* how long the last slow write took, and when it ended */
    uint64_t slow_since_ms;                   /* 0: the disk is not slow */
};

void disk_stall_init(struct disk_stall *s, struct local *local, const struct peer_healths *healths,
                     struct member_change *change, struct history *history, struct data_directory *directory);
void disk_stall_tick(struct disk_stall *s, uint64_t now_ms);
bool disk_stalled(const struct disk_stall *s);
/* What each PING says of the disk: PEER_STATUS_SLOW_WRITES and PEER_STATUS_DISK_STALLED. */
uint32_t disk_stall_status(const struct disk_stall *s);
void disk_stall_alarms(const struct disk_stall *s, struct alarms *ret);

#endif
