/* SPDX-License-Identifier: Apache-2.0
 * Notices when the disk finishes no write of the log, and makes a leader hand over.
 *
 * Such a leader commits nothing, because the core commits only what it has stored itself. It still sends heartbeats, so
 * no follower would campaign. */
#ifndef CONCLAVE_CONSENSUS_DISK_STALL_H
#define CONCLAVE_CONSENSUS_DISK_STALL_H

#include <stdint.h>

#include "base/alarms.h"
#include "consensus/replica/local.h"
#include "consensus/replica/member_change.h"

#define DISK_STALL_MS 3000u

struct disk_stall {
    struct local *local;
    struct member_change *change;
    uint64_t looked_ms, handed_ms;
    uint64_t writes;    /* that were finished at the last look */
    uint64_t waited_ms; /* for the next one */
};

void disk_stall_init(struct disk_stall *s, struct local *local, struct member_change *change);
void disk_stall_tick(struct disk_stall *s, uint64_t now_ms);
bool disk_stalled(const struct disk_stall *s);
void disk_stall_alarms(const struct disk_stall *s, struct alarms *ret);

#endif
