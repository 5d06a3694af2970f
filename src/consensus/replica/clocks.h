/* SPDX-License-Identifier: Apache-2.0
 * Whether a master's wall clock agrees with those of the voters, who send theirs with each PING. Pure.
 *
 * A reading is carried forward by the monotonic clock. So a jump of the own wall clock shows at once. */
#ifndef CONCLAVE_CONSENSUS_CLOCKS_H
#define CONCLAVE_CONSENSUS_CLOCKS_H

#include <stdint.h>

#define CLOCKS_TOLERANCE_MS 30000
#define CLOCKS_FRESH_MS     60000 /* an older reading does not count */

struct clock_reading {
    uint64_t wall_ms; /* 0: there is no reading */
    uint64_t mono_ms; /* our monotonic clock when it arrived */
};

enum clocks_verdict {
    CLOCKS_UNKNOWN, /* no majority of the voters has a fresh reading */
    CLOCKS_AGREE,
    CLOCKS_DIFFER
};

/* Compares `own` with the median of the fresh readings, or with both middle ones if their number is even.
 * `voters` has a reading for each voter, which includes `own` if we vote.
 * With CLOCKS_DIFFER, *ret_ahead_ms says how far `own` is ahead; it is negative if `own` is behind. */
enum clocks_verdict clocks_judge(struct clock_reading own, const struct clock_reading *voters, unsigned count,
                                 int64_t *ret_ahead_ms);
/* Returns the median of the fresh readings if a majority of the voters agrees with it, and otherwise no reading. With
 * fewer than three voters no clock can be outvoted, so there is never a result. */
struct clock_reading clocks_majority(const struct clock_reading *voters, unsigned count, uint64_t mono_ms);

#endif
