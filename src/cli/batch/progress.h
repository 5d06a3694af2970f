/* SPDX-License-Identifier: Apache-2.0
 * The line that says how far a batch is. It reads no clock and prints nothing. */
#ifndef CONCLAVE_CLI_BATCH_PROGRESS_H
#define CONCLAVE_CLI_BATCH_PROGRESS_H

#include "conclave/batch_api.pb-c.h"

#define PROGRESS_BYTES   200
#define PROGRESS_SAMPLES 32

struct progress { /* begins as all zeros; private */
    unsigned count;
    struct {
        uint64_t elapsed_ms;
        uint32_t ended;
    } samples[PROGRESS_SAMPLES];
};

/* Returns how many tasks have ended in a second of late, or 0 if that is not known yet. Call it with each answer. */
double progress_rate(struct progress *p, const Conclave__BatchApi__Batch *batch);
/* Writes "[###---] 50% 500/1000, 8 running, 2 failed, 25/s, 20 s left" in less than `width` letters. With a width of 0
 * it has no bar. */
const char *progress_text(const Conclave__BatchApi__Batch *batch, double rate, size_t width, char ret[PROGRESS_BYTES]);
/* Writes "250/s", "2.5/min" or "0.3/h". */
const char *rate_text(double rate, char ret[32]);

#endif
