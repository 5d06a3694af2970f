/* SPDX-License-Identifier: Apache-2.0
 * The calls of a custom executor that change what the agent knows. Each function answers its exchange. */
#ifndef CONCLAVE_AGENT_ENGINE_EXECUTOR_CALLS_H
#define CONCLAVE_AGENT_ENGINE_EXECUTOR_CALLS_H

#include "agent/engine/executors.h"
#include "mesos/v1/executor.pb-c.h"
#include "net/http.h"
#include "wire/encoding.h"

void executor_subscribe(struct executor *x, const Mesos__V1__Executor__Call__Subscribe *call,
                        const Mesos__V1__AgentInfo *agent, struct http_exchange *exchange, enum encoding encoding);
void executor_update(struct executor *x, const Mesos__V1__TaskStatus *status, struct http_exchange *exchange);

#endif
