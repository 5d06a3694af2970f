/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shim/time_slice.h"

#include <linux/sched.h>
#include <linux/sched/types.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EXTRA_NS_MAX    100000ull
#define SHARES_OF_A_CPU 1024

void time_slice_set(uint64_t cpu_shares) {
    struct sched_attr attr = {0};
    if (syscall(SYS_sched_getattr, 0, &attr, sizeof attr, 0) != 0) return;
    if (attr.sched_policy != SCHED_NORMAL || attr.sched_runtime == 0) return; /* An older kernel tells no slice. */
    attr.sched_runtime += EXTRA_NS_MAX * SHARES_OF_A_CPU / (SHARES_OF_A_CPU + cpu_shares);
    (void)syscall(SYS_sched_setattr, 0, &attr, 0); /* A task must start even where a filter forbids this call. */
}
