/* SPDX-License-Identifier: Apache-2.0
 * Counts of durations in classes of a quarter of a power of two: percentiles within 25 %, and histograms, in fixed
 * memory. Adding one takes a few instructions. Pure. */
#ifndef CONCLAVE_BASE_LATENCY_H
#define CONCLAVE_BASE_LATENCY_H

#include <stdint.h>

#define LATENCY_CLASSES 128u /* up to 2^32 us */

struct latency { /* begins as all zero */
    uint64_t counts[LATENCY_CLASSES];
    uint64_t n, sum_us, max_us;
    uint64_t min_us, last_us;
};

void latency_add(struct latency *l, uint64_t us);
/* The smallest class bound that at least `per_mille` of the durations do not exceed; 0 if there are none. */
uint64_t latency_at(const struct latency *l, unsigned per_mille);
/* The same for `part` in `whole` of them. */
uint64_t latency_at_share(const struct latency *l, unsigned part, unsigned whole);
/* How many durations were shorter than 2^power microseconds, for a power from 2 to 31. */
uint64_t latency_below(const struct latency *l, unsigned power);

#endif
