/* SPDX-License-Identifier: Apache-2.0
 * The agent's side of proto/conclave/restart_link.proto. */
#ifndef CONCLAVE_AGENT_LINK_RESTARTS_H
#define CONCLAVE_AGENT_LINK_RESTARTS_H

#include "agent/engine/engine.h"
#include "agent/link/master_link.h"
#include "conclave/restart_link.pb-c.h"

/* A leader has accepted the agent. */
void restarts_welcome(struct master_link *masters, struct engine *engine);
/* Takes a response. An error says that it is malformed. */
int restarts_response_take(struct master_link *masters, struct engine *engine, const uint8_t *payload, size_t len,
                           struct err *err);

#endif
