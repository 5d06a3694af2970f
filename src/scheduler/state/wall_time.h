/* SPDX-License-Identifier: Apache-2.0
 * Recognizes times that were recorded while a clock was ahead. A schedule that counted from such a time would stop
 * until that date. */
#ifndef CONCLAVE_SCHEDULER_STATE_WALL_TIME_H
#define CONCLAVE_SCHEDULER_STATE_WALL_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* Successive leaders can differ by this much without the CLOCK alarm. */
#define WALL_SKEW_MS 60000

static inline bool wall_is_in_future(uint64_t recorded_ms, uint64_t now_ms) {
    return recorded_ms > now_ms && recorded_ms - now_ms > WALL_SKEW_MS;
}

/* Returns the later of two recorded times, ignoring any that is in the future. Returns 0 if both are. */
static inline uint64_t wall_latest(uint64_t a_ms, uint64_t b_ms, uint64_t now_ms) {
    if (wall_is_in_future(a_ms, now_ms)) a_ms = 0;
    if (wall_is_in_future(b_ms, now_ms)) b_ms = 0;
    return a_ms > b_ms ? a_ms : b_ms;
}

#endif
