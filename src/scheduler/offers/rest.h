/* SPDX-License-Identifier: Apache-2.0
 * The pool and the planner rest after each piece of work, in proportion to its time. */
#ifndef CONCLAVE_SCHEDULER_OFFERS_REST_H
#define CONCLAVE_SCHEDULER_OFFERS_REST_H

#include <stdint.h>

#include "base/clock.h"

#define REST_PIECE_MAX_US 100000 /* Pieces have a counted size. One that takes longer was stopped, with its process. */

/* Returns how long to rest after the piece that began at this time, and has just ended. */
static inline uint64_t rest_ms(uint64_t begun_us, unsigned times) {
    uint64_t took_us = clock_mono_us() - begun_us;
    return times * (took_us < REST_PIECE_MAX_US ? took_us : REST_PIECE_MAX_US) / 1000;
}

#endif
