/* SPDX-License-Identifier: Apache-2.0
 * Connects a copy to the networks of its stack, by one pair of interfaces that the host routes. The pair ends with the
 * shim's network namespace, so nothing has to be released. The rules are the agent's (agent/network/fabric.h). */
#ifndef CONCLAVE_AGENT_PREPARE_STACK_NETWORK_H
#define CONCLAVE_AGENT_PREPARE_STACK_NETWORK_H

#include "agent/prepare/cni.h"

/* Waits until the agent has made the copy's rules. `ret` must be zeroed. */
int stack_network_join(const struct job *job, struct cni_result *ret, struct err *err);

#endif
