/* SPDX-License-Identifier: Apache-2.0
 * Decides which framework is offered which agent: a pure function.
 *
 * It uses dominant-resource fairness (Ghodsi et al., NSDI 2011). Each agent is offered whole, in the order given, to
 * the eligible framework with the smallest dominant share. What a framework uses and what it is offered both count.
 * Equal shares go to the smaller number. Frameworks that do not answer come after all others. Shares are compared as
 * integers, by cross-multiplication in 128 bits. */
#ifndef CONCLAVE_SCHEDULER_ALLOCATOR_H
#define CONCLAVE_SCHEDULER_ALLOCATOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/resources.h"

struct allocator_agent {
    uint32_t number;
    struct resources free; /* total - used - offered; borrowed */
};

struct allocator_framework {
    uint32_t number;
    bool gpus_wanted;      /* GPU_RESOURCES: agents with free gpus are offered to no other */
    uint32_t roles;        /* bit i: role i is subscribed and not suppressed; 0: gets nothing */
    uint64_t behind;       /* 0: it answers its offers; else it comes after all frameworks with a smaller value */
    struct resources held; /* used + offered: scalars; owned by the caller */
};

/* Whether a filter keeps these resources of the agent from the framework's role now. */
typedef bool (*allocator_filter)(void *ctx, uint32_t framework, uint32_t role, uint32_t agent,
                                 const struct resources *free);

/* Returns the first role in which the framework may be offered the agent, or -1. An agent with less than 0.01 cpus or
 * 32 MB free is never offered. */
int allocator_role(const struct allocator_framework *framework, const struct allocator_agent *agent,
                   allocator_filter filter, void *filter_ctx);

struct allocation {
    uint32_t framework, role, agent; /* numbers; role: index into the framework's roles */
};

/* One call stops after testing this many pairs of framework and agent, which takes some 3 ms. */
#define ALLOCATOR_QUESTIONS_MAX 30000

/* Fills ret[0..*ret_count) with at most `max` allocations. `total` is the cluster's sum (for the shares).
 * frameworks[].held is updated as offers are made. Returns how many of the agents it has dealt with. It stops after
 * `max` allocations or ALLOCATOR_QUESTIONS_MAX questions, but not before the first agent. */
size_t allocator_run(const struct allocator_agent *agents, size_t agent_count, struct allocator_framework *frameworks,
                     size_t framework_count, const struct resources *total, allocator_filter filter, void *filter_ctx,
                     struct allocation *ret, size_t max, size_t *ret_count);

#endif
