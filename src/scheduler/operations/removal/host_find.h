/* SPDX-License-Identifier: Apache-2.0
 * Finds the agent and the master of one host. They belong together if they advertise the same address, and no other
 * agent or master does. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_HOST_FIND_H
#define CONCLAVE_SCHEDULER_OPERATIONS_REMOVAL_HOST_FIND_H

#include "scheduler/node/leader.h"

struct found_host {
    const struct agent *agent; /* may be NULL */
    uint64_t master;           /* 0: none */
    bool shares_address;       /* other agents or masters have its address, and are not part of it */
};

/* As removal_plan. */
int host_find(const struct leader *lead, const char *name, struct found_host *ret, struct err *err);

#endif
