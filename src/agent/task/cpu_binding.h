/* SPDX-License-Identifier: Apache-2.0
 * Chooses the CPUs for a task whose role has CPU binding. Masters only count CPUs. Pure.
 *
 * A task gets the least loaded CPUs. Bound tasks therefore share a CPU only if they request fractions, or if the agent
 * offers more CPUs than it has. */
#ifndef CONCLAVE_AGENT_TASK_CPU_BINDING_H
#define CONCLAVE_AGENT_TASK_CPU_BINDING_H

#include "agent/common/cpu_mask.h"

struct cpu_loads { /* what the bound tasks have requested, in thousandths of each CPU */
    uint64_t milli[CPU_MASK_BITS];
};

/* Spreads a task's request evenly over its CPUs. An empty mask adds nothing. */
void cpu_loads_add(struct cpu_loads *loads, const struct cpu_mask *mask, uint64_t cpu_milli);
/* Rounds the request up to whole CPUs, and returns at least one and at most all of the allowed CPUs. */
struct cpu_mask cpu_binding_choose(const struct cpu_mask *allowed, const struct cpu_loads *loads, uint64_t cpu_milli);

#endif
