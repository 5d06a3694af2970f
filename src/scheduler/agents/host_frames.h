/* SPDX-License-Identifier: Apache-2.0
 * Carries the frames of host_step.proto for scheduler/operations, which is a layer above the agents' links. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_HOST_FRAMES_H
#define CONCLAVE_SCHEDULER_AGENTS_HOST_FRAMES_H

#include "conclave/host_step.pb-c.h"
#include "scheduler/agents/agents.h"
#include "wire/arena.h"

typedef void (*agents_host_status_take)(void *ctx, uint32_t agent, const Conclave__HostStep__Status *status);

void agents_on_host_status(struct agents *a, agents_host_status_take take, void *ctx);
void agents_host_status(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena);
/* Whether the agent is connected, and may reboot and upgrade its host. */
bool agents_run_host_steps(struct agents *a, uint32_t agent);
/* Drops the order unless agents_run_host_steps is true. */
void agents_send_host_order(struct agents *a, uint32_t agent, Conclave__HostStep__Order *order);

#endif
