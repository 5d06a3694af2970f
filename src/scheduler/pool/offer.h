/* SPDX-License-Identifier: Apache-2.0
 * Resources of one agent that are offered to a framework. An offer belongs to one term of a leader. */
#ifndef CONCLAVE_SCHEDULER_POOL_OFFER_H
#define CONCLAVE_SCHEDULER_POOL_OFFER_H

#include "wire/resources.h"

#define CAP_REVOCABLE_RESOURCES (1 << 1) /* a capability, like those of state.h */

struct offer {
    uint64_t number; /* of "<master id>-O<number>"; never used twice, so a late answer finds nothing */
    uint32_t framework, agent;
    uint32_t role;  /* index into the framework's roles */
    bool accepting; /* An ACCEPT that uses it is in the log, so it cannot be used again. */
    bool revocable; /* What is launched on it is preemptible. */
    uint64_t made_ms;
    struct resources resources;
};

#endif
