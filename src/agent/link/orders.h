/* SPDX-License-Identifier: Apache-2.0
 * From the leader's frames to the engine, behind the fence, and from the engine's updates back to the leader. */
#ifndef CONCLAVE_AGENT_LINK_ORDERS_H
#define CONCLAVE_AGENT_LINK_ORDERS_H

#include "agent/engine/engine.h"
#include "agent/link/master_link.h"

/* Takes a LAUNCH, KILL, ACK or EXECUTOR_MESSAGE frame, and ignores any other. An error means that it is malformed. */
int order_take(struct master_link *masters, struct engine *engine, uint16_t type, const uint8_t *payload, size_t len,
               struct err *err);
/* Sends one update to the leader, as engine_options.send describes it. `masters` is NULL before the link is open. */
int report_send(struct master_link *masters, const struct instance *task, const struct update *update);

#endif
