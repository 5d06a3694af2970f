/* SPDX-License-Identifier: Apache-2.0
 * Chooses the rate of a resync from the latency of the volume's writes. Pure.
 *
 * DRBD sends resync data and writes through one queue, and its own controller keeps that queue full. Each write then
 * waits for the data ahead of it. No fixed rate suits both slow and fast links, so the primary raises the rate while
 * its writes are about as fast as usual, and lowers it when they are not. A volume without writes is not limited. */
#ifndef CONCLAVE_AGENT_REPLICAS_RESYNC_RATE_H
#define CONCLAVE_AGENT_REPLICAS_RESYNC_RATE_H

#include <stdbool.h>
#include <stdint.h>

#define RESYNC_SAMPLE_MS     1000
#define RESYNC_RATE_MIN_KB   1024u /* per second */
#define RESYNC_RATE_START_KB 2048u
#define RESYNC_RATE_FULL_KB  512000u

struct write_totals {
    uint64_t count;
    uint32_t ms; /* the sum of their latencies; it wraps around */
};

struct resync_rate { /* starts as zeros */
    uint32_t kb;     /* per second; 0: no resync is running */
    /* private */
    struct write_totals totals;
    uint64_t sampled_ms, active_until_ms, relearn_ms;
    uint64_t usual_us; /* the mean latency of a write; 0: unknown */
    bool was_lowered;  /* in this resync */
};

enum resync_phase { RESYNC_DISCONNECTED, RESYNC_RUNNING, RESYNC_COMPLETE };

/* Updates `kb`. Call this at least once in RESYNC_SAMPLE_MS. */
void resync_rate_update(struct resync_rate *rate, enum resync_phase phase, struct write_totals totals, uint64_t now_ms);

#endif
