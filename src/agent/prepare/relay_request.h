/* SPDX-License-Identifier: Apache-2.0
 * Asks the agent's relay (agent/names/relay.h) to answer DNS inside the container's own network. */
#ifndef CONCLAVE_AGENT_PREPARE_RELAY_REQUEST_H
#define CONCLAVE_AGENT_PREPARE_RELAY_REQUEST_H

#include "agent/prepare/job.h"

/* Returns when the relay listens there, at *ret_address. The caller sees the host's files. */
int relay_request(const struct job *job, const char **ret_address, struct err *err);

#endif
