/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/replicas/stuck_io.h"

#define STEP_MAX_MS 1000 /* A longer gap means that the agent or its machine was paused. */
#define BUSY_DECAY  4

/* A lost request keeps `pending` above zero while other requests complete, and is visible only in the gaps between
 * them. A healthy request looks the same for a few microseconds, so busy samples slowly cancel the evidence. */
static void lost_request_observe(struct stuck_io *s, const struct io_counters *io, uint64_t step_ms) {
    uint64_t decay_ms = step_ms / BUSY_DECAY;
    if (!io->pending)
        s->lost_ms = 0;
    else if (!io->at_disk && !io->at_peer)
        s->lost_ms += step_ms;
    else if (s->lost_ms < STUCK_IO_MS)
        s->lost_ms -= s->lost_ms < decay_ms ? s->lost_ms : decay_ms;
}

void stuck_io_observe(struct stuck_io *s, const struct io_counters *io, bool suspended, uint64_t now_ms) {
    uint64_t step_ms = now_ms - s->sampled_ms;
    if (step_ms > STEP_MAX_MS) step_ms = STEP_MAX_MS;
    /* A wait for the peer is not this side's fault, and DRBD's own timeout ends it. */
    bool stalled = io->pending && !io->at_peer && io->completed == s->completed;
    s->stalled_ms = suspended || stalled ? s->stalled_ms + step_ms : 0;
    if (!suspended) lost_request_observe(s, io, step_ms);
    s->completed = io->completed;
    s->sampled_ms = now_ms;
}

void stuck_io_reset(struct stuck_io *s, uint64_t now_ms) {
    *s = (struct stuck_io){.sampled_ms = now_ms};
}

bool stuck_io_detected(const struct stuck_io *s) {
    return s->stalled_ms >= STUCK_IO_MS || s->lost_ms >= STUCK_IO_MS;
}
