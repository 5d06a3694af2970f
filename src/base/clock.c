/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

static _Atomic uint64_t reference_offset_ms; /* added to the monotonic clock; 0 if there is no reference time */
static _Atomic unsigned reference_tolerance_ms;

static uint64_t clock_us(clockid_t id) {
    struct timespec ts;
    (void)clock_gettime(id, &ts);
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

uint64_t clock_mono_ms(void) {
    return clock_us(CLOCK_MONOTONIC) / 1000;
}

uint64_t clock_mono_us(void) {
    return clock_us(CLOCK_MONOTONIC);
}

uint64_t clock_boot_ms(void) {
    return clock_us(CLOCK_BOOTTIME) / 1000;
}

uint64_t clock_system_ms(void) {
    return clock_us(CLOCK_REALTIME) / 1000;
}

uint64_t clock_wall_ms(void) {
    const uint64_t system_ms = clock_system_ms(), offset_ms = reference_offset_ms;
    if (offset_ms == 0) return system_ms;
    const uint64_t reference_ms = clock_mono_ms() + offset_ms;
    return llabs((int64_t)(system_ms - reference_ms)) > reference_tolerance_ms ? reference_ms : system_ms;
}

void clock_wall_follow(uint64_t wall_ms, uint64_t mono_ms, unsigned tolerance_ms) {
    reference_tolerance_ms = tolerance_ms;
    reference_offset_ms = wall_ms ? wall_ms - mono_ms : 0;
}

uint64_t clock_cpu_us(void) {
    return clock_us(CLOCK_THREAD_CPUTIME_ID);
}
