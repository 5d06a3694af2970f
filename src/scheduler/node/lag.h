/* SPDX-License-Identifier: Apache-2.0
 * How long a member has been behind: `lag_ms` of the status. The master notes ten times a second which index it has
 * applied, and looks the member's index up among these notes. Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_LAG_H
#define CONCLAVE_SCHEDULER_NODE_LAG_H

#include <stdint.h>

#define LAG_STEP_MS 100 /* between two notes */
#define LAG_NOTES   600 /* the last minute; a member that is further behind shows a minute */

struct lag_note {
    uint64_t index, ms;
};

struct lag { /* all zeros: nothing is noted */
    struct lag_note notes[LAG_NOTES];
    unsigned next, count;
};

/* Notes that everything up to `index` is applied at `now_ms` (monotonic). It may be called more often than needed. */
void lag_note(struct lag *lag, uint64_t index, uint64_t now_ms);
/* Returns how long ago this master applied the first entry after `has`, which is the member's last. The result may be
 * up to LAG_STEP_MS too high, and is capped at the age of the oldest note. It is 0 if the member has reached `applied`,
 * and otherwise -1 if there is no note. */
int64_t lag_of(const struct lag *lag, uint64_t has, uint64_t applied, uint64_t now_ms);

#endif
