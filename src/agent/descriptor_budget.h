/* SPDX-License-Identifier: Apache-2.0
 * Divides the agent's file descriptors among HTTP, DNS and tasks. */
#ifndef CONCLAVE_AGENT_DESCRIPTOR_BUDGET_H
#define CONCLAVE_AGENT_DESCRIPTOR_BUDGET_H

#include "net/http.h"

struct descriptor_budget {
    struct http_limits http_limits;
    unsigned lines_max, dns_sockets;
    bool few_files; /* the limit permits fewer tasks than --tasks-max */
};

/* Raises the open file limit, and lowers *tasks_max to what that limit permits. */
int descriptor_budget_plan(struct descriptor_budget *budget, uint64_t *tasks_max, struct err *err);

#endif
