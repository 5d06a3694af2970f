/* SPDX-License-Identifier: Apache-2.0
 * The clocks of the shells. Pure modules never call these: time reaches them as a value. */
#ifndef CONCLAVE_BASE_CLOCK_H
#define CONCLAVE_BASE_CLOCK_H

#include <stdint.h>

uint64_t clock_mono_ms(void); /* milliseconds since boot, never goes back */
uint64_t clock_mono_us(void); /* the same in microseconds */
uint64_t clock_boot_ms(void); /* as clock_mono_ms, but it goes on while the host is suspended */
uint64_t clock_cpu_us(void);  /* CPU time of the calling thread */
uint64_t clock_wall_ms(void); /* milliseconds since 1970, for display and for jobs: it may jump */

/* Gives the process a reference time, which was `wall_ms` when clock_mono_ms returned `mono_ms`. While the system clock
 * is more than `tolerance_ms` away from it, clock_wall_ms returns the reference time. A `wall_ms` of 0 removes it. */
void clock_wall_follow(uint64_t wall_ms, uint64_t mono_ms, unsigned tolerance_ms);
uint64_t clock_system_ms(void); /* as clock_wall_ms, but ignores the reference time */

#endif
