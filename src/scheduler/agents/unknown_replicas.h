/* SPDX-License-Identifier: Apache-2.0
 * The replicas on connected agents that the log does not account for (planner/replica_verdict.h). They have no record,
 * so only the leader knows them. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_UNKNOWN_REPLICAS_H
#define CONCLAVE_SCHEDULER_AGENTS_UNKNOWN_REPLICAS_H

#include "scheduler/agents/agents.h"
#include "wire/replica.h"

struct unknown_replica {
    const struct replica_view *view; /* valid until the agent's next report */
    bool removing;
};

/* Writes the unknown replicas of one agent, and returns their number. */
uint32_t agents_unknown_replicas(struct agents *a, const struct agent *agent,
                                 struct unknown_replica ret[REPLICA_PORTS]);
/* Whether the agent is connected, and its last report lists no replica with this mark. */
bool agents_replica_is_gone(struct agents *a, const struct agent *agent, const uint8_t mark[16]);
/* Orders the agent to delete one of them. The order ends with the agent's connection. Returns false if the agent is
 * still deleting another one. */
bool agents_unknown_replica_remove(struct agents *a, const struct agent *agent, const struct replica_view *view);

#endif
