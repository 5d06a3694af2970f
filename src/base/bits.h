/* SPDX-License-Identifier: Apache-2.0
 * A set of numbers from 1 up, as a bitmap that keeps only the words that are not zero. Pure.
 *
 * Numbers that lie close together take 2 bits each, and a lone one 16 bytes. Running out of memory ends the process. */
#ifndef CONCLAVE_BASE_BITS_H
#define CONCLAVE_BASE_BITS_H

#include <stdbool.h>
#include <stdint.h>

struct bits {                /* all zero is the empty set */
    struct bits_word *words; /* private */
    uint32_t used, cap;      /* private */
    uint64_t count;          /* of numbers */
};

void bits_clear(struct bits *set); /* frees, and leaves it empty */
bool bits_has(const struct bits *set, uint64_t number);
/* Both return whether the set has changed. */
bool bits_add(struct bits *set, uint64_t number);
bool bits_drop(struct bits *set, uint64_t number);
void bits_add_all(struct bits *set, const struct bits *more);

/* Returns the smallest number above `after`, or 0. */
uint64_t bits_next(const struct bits *set, uint64_t after);
/* The same among the numbers that `except` does not have. */
uint64_t bits_next_except(const struct bits *set, const struct bits *except, uint64_t after);
/* Takes out the next number behind *cursor, or else the first, and moves the cursor there. 0: the set is empty. */
uint64_t bits_take(struct bits *set, uint64_t *cursor);

#endif
