/* SPDX-License-Identifier: Apache-2.0
 * The directory wire/restart has what masters and agents must agree on when a copy is restarted.
 *
 * Exponential backoff. Pure. Apply uses it for restart delays, so its results must not change. */
#ifndef CONCLAVE_WIRE_RESTART_BACKOFF_H
#define CONCLAVE_WIRE_RESTART_BACKOFF_H

#include <stdint.h>

/* Returns the delay after this many earlier failures. A first delay above `max_ms` is kept, and does not grow. */
static inline uint64_t backoff_delay_ms(uint64_t first_ms, uint32_t growth_percent, uint64_t max_ms,
                                        uint32_t failures) {
    uint64_t delay_ms = first_ms;
    if (delay_ms > max_ms) return delay_ms;
    for (; failures > 0 && delay_ms < max_ms && growth_percent > 100; failures--)
        delay_ms = delay_ms * growth_percent / 100;
    return delay_ms < max_ms ? delay_ms : max_ms;
}

#endif
