/* SPDX-License-Identifier: Apache-2.0
 * A set of CPUs, in the layout of the kernel's affinity mask. The file SPEC_CPU_MASK stores the same bytes. Pure. */
#ifndef CONCLAVE_AGENT_COMMON_CPU_MASK_H
#define CONCLAVE_AGENT_COMMON_CPU_MASK_H

#include <stdbool.h>
#include <stdint.h>

#define CPU_MASK_BITS 1024

struct cpu_mask {
    uint64_t words[CPU_MASK_BITS / 64];
};

static inline bool cpu_mask_has(const struct cpu_mask *mask, unsigned cpu) {
    return mask->words[cpu / 64] >> cpu % 64 & 1;
}

static inline void cpu_mask_add(struct cpu_mask *mask, unsigned cpu) {
    mask->words[cpu / 64] |= UINT64_C(1) << cpu % 64;
}

static inline unsigned cpu_mask_count(const struct cpu_mask *mask) {
    unsigned count = 0;
    for (unsigned i = 0; i < CPU_MASK_BITS / 64; i++)
        if (mask->words[i]) count += (unsigned)__builtin_popcountll(mask->words[i]);
    return count;
}

#endif
