/* SPDX-License-Identifier: Apache-2.0
 * Counts the members of zones, or of other groups of machines, by a key. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_HEADCOUNT_H
#define CONCLAVE_SCHEDULER_PLANNER_HEADCOUNT_H

#include <stdint.h>

struct headcount { /* all zeros is empty */
    struct headcount_row {
        uint64_t key;
        uint32_t members;
    } * rows; /* by key; none has 0 members */
    uint32_t count;
    uint32_t least; /* private; 0: it has to be found */
};

uint32_t headcount_get(const struct headcount *t, uint64_t key);
void headcount_add(struct headcount *t, uint64_t key);
void headcount_drop(struct headcount *t, uint64_t key); /* it must have a member */
uint32_t headcount_least(struct headcount *t);          /* of the members of a row; 0 if there is none */
void headcount_done(struct headcount *t);

#endif
