/* SPDX-License-Identifier: Apache-2.0
 * Resources of one agent that are lent to a framework. It belongs to one term of a leader. */
#ifndef CONCLAVE_SCHEDULER_POOL_OFFER_H
#define CONCLAVE_SCHEDULER_POOL_OFFER_H

#include "wire/resources.h"

#define CAP_REVOCABLE_RESOURCES (1 << 1) /* as those of state.h */

struct offer {
    uint64_t number; /* of "<master id>-O<number>"; never used twice, so a late answer finds nothing */
    uint32_t framework, agent;
    uint32_t role;  /* index into the framework's roles */
    bool accepting; /* an ACCEPT that uses it is in the log; it cannot be used again */
    bool revocable; /* what is launched on it can be evicted */
    uint64_t made_ms;
    struct resources resources;
};

#endif
