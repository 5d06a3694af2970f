/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/cpu_binding.h"

void cpu_loads_add(struct cpu_loads *loads, const struct cpu_mask *mask, uint64_t cpu_milli) {
    const unsigned count = cpu_mask_count(mask);
    for (unsigned cpu = 0, found = 0; found < count; cpu++) {
        if (!cpu_mask_has(mask, cpu)) continue;
        loads->milli[cpu] += cpu_milli > count ? cpu_milli / count : 1;
        found++;
    }
}

struct cpu_mask cpu_binding_choose(const struct cpu_mask *allowed, const struct cpu_loads *loads, uint64_t cpu_milli) {
    struct cpu_mask chosen = {{0}};
    for (uint64_t wanted = cpu_milli ? (cpu_milli + 999) / 1000 : 1; wanted > 0; wanted--) {
        unsigned best = CPU_MASK_BITS;
        for (unsigned cpu = 0; cpu < CPU_MASK_BITS; cpu++) {
            if (!cpu_mask_has(allowed, cpu) || cpu_mask_has(&chosen, cpu)) continue;
            if (best == CPU_MASK_BITS || loads->milli[cpu] < loads->milli[best]) best = cpu;
        }
        if (best == CPU_MASK_BITS) break;
        cpu_mask_add(&chosen, best);
    }
    return chosen;
}
