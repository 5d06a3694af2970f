/* SPDX-License-Identifier: Apache-2.0
 * Tests the disk with a synced write every few seconds, so that an idle master notices a disk that hangs or fails. */
#ifndef CONCLAVE_CONSENSUS_DISK_PROBE_H
#define CONCLAVE_CONSENSUS_DISK_PROBE_H

#include "consensus/log/store.h"
#include "consensus/replica/data_directory.h"
#include "consensus/replica/history.h"

struct disk_prober {
    struct history *history;
    struct data_directory *directory;
    bool running;
    uint64_t finished;   /* store_stats.probes when it began */
    uint64_t elapsed_ms; /* since the latest probe began or ended */
    uint64_t failing_ms; /* how long probes have hung or failed; 0: the disk works */
};

/* Advances the probe by `step_ms`. `log_works` means that a log write has just finished in time. That outweighs a
 * probe, which may wait for a thread or for a file descriptor. */
void disk_probe_step(struct disk_prober *probe, const struct store_stats *store, bool log_works, uint64_t step_ms);

#endif
