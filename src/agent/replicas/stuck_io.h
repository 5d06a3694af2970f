/* SPDX-License-Identifier: Apache-2.0
 * Detects I/O that is stuck in DRBD or its loop device. The heartbeat bypasses both, so it cannot see this. Pure.
 *
 * The detector only samples kernel counters. A probe write would miss a single lost request, and could hang itself. */
#ifndef CONCLAVE_AGENT_REPLICAS_STUCK_IO_H
#define CONCLAVE_AGENT_REPLICAS_STUCK_IO_H

#include <stdbool.h>
#include <stdint.h>

#define STUCK_IO_SAMPLE_MS 400
#define STUCK_IO_MS        20000

struct io_counters {
    uint32_t pending;   /* requests that DRBD has accepted and not completed */
    uint32_t at_disk;   /* DRBD's references to the loop device */
    uint32_t at_peer;   /* requests that the peer has not acknowledged */
    uint64_t completed; /* changes whenever a request completes */
};

struct stuck_io {
    uint64_t sampled_ms, completed;
    uint64_t stalled_ms; /* since the last completion */
    uint64_t lost_ms;    /* evidence of a request that waits for neither the disk nor the peer */
};

/* `suspended` means that DRBD holds all I/O for no valid reason. */
void stuck_io_observe(struct stuck_io *s, const struct io_counters *io, bool suspended, uint64_t now_ms);
/* Discards the evidence, because I/O has a valid reason to wait. */
void stuck_io_reset(struct stuck_io *s, uint64_t now_ms);
bool stuck_io_detected(const struct stuck_io *s);

#endif
