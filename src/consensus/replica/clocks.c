/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/clocks.h"

#include <stdlib.h>

#include "base/check.h"

#define VOTERS_MAX 64

/* Lists how far `own` is ahead of each fresh reading, in ascending order. Returns their number. */
static unsigned differences_sort(struct clock_reading own, const struct clock_reading *voters, unsigned count,
                                 int64_t ahead[VOTERS_MAX]) {
    unsigned fresh = 0;
    CHECK(count <= VOTERS_MAX);
    for (unsigned i = 0; i < count; i++) {
        uint64_t age_ms = own.mono_ms - voters[i].mono_ms;
        if (voters[i].wall_ms == 0 || (int64_t)age_ms > CLOCKS_FRESH_MS) continue;
        int64_t ms = (int64_t)(own.wall_ms - voters[i].wall_ms - age_ms);
        unsigned at = fresh++;
        for (; at > 0 && ahead[at - 1] > ms; at--)
            ahead[at] = ahead[at - 1];
        ahead[at] = ms;
    }
    return fresh;
}

struct clock_reading clocks_majority(const struct clock_reading *voters, unsigned count, uint64_t mono_ms) {
    int64_t ahead[VOTERS_MAX];
    const unsigned fresh = differences_sort((struct clock_reading){0, mono_ms}, voters, count, ahead);
    if (count < 3 || fresh <= count / 2) return (struct clock_reading){0};
    const int64_t median = ahead[fresh / 2];
    unsigned agreeing = 0;
    for (unsigned i = 0; i < fresh; i++)
        agreeing += llabs(ahead[i] - median) <= CLOCKS_TOLERANCE_MS;
    return agreeing > count / 2 ? (struct clock_reading){0 - (uint64_t)median, mono_ms} : (struct clock_reading){0};
}

enum clocks_verdict clocks_judge(struct clock_reading own, const struct clock_reading *voters, unsigned count,
                                 int64_t *ret_ahead_ms) {
    int64_t ahead[VOTERS_MAX];
    const unsigned fresh = differences_sort(own, voters, count, ahead);
    if (fresh <= count / 2) return CLOCKS_UNKNOWN;
    int64_t low = ahead[(fresh - 1) / 2], high = ahead[fresh / 2];
    if (low >= -CLOCKS_TOLERANCE_MS && high <= CLOCKS_TOLERANCE_MS) return CLOCKS_AGREE;
    *ret_ahead_ms = high > CLOCKS_TOLERANCE_MS ? high : low;
    return CLOCKS_DIFFER;
}
