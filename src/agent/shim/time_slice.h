/* SPDX-License-Identifier: Apache-2.0
 * Lets a task that wakes up interrupt one that asked for fewer CPUs.
 *
 * A weight divides the processors over time, but a process that wakes up still waits for the end of the running one's
 * time slice. Since Linux 6.12 a process may choose its slice, and only one with a shorter slice need not wait. */
#ifndef CONCLAVE_AGENT_SHIM_TIME_SLICE_H
#define CONCLAVE_AGENT_SHIM_TIME_SLICE_H

#include <stdint.h>

/* Lengthens the caller's slice by less than 0.1 ms: the smaller the weight, the more. Its children inherit that.
 * The host's own processes thus keep the shortest slice. On an older kernel nothing changes. */
void time_slice_set(uint64_t cpu_shares);

#endif
