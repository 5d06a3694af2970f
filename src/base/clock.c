/* SPDX-License-Identifier: Apache-2.0 */
#include "base/clock.h"

#include <time.h>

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

uint64_t clock_wall_ms(void) {
    return clock_us(CLOCK_REALTIME) / 1000;
}

uint64_t clock_cpu_us(void) {
    return clock_us(CLOCK_THREAD_CPUTIME_ID);
}
