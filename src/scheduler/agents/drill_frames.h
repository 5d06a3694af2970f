/* SPDX-License-Identifier: Apache-2.0
 * Carries the frames of drill.proto for scheduler/drills, which is a layer above the agents' links. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_DRILL_FRAMES_H
#define CONCLAVE_SCHEDULER_AGENTS_DRILL_FRAMES_H

#include "conclave/drill.pb-c.h"
#include "scheduler/agents/agents.h"
#include "wire/arena.h"

typedef void (*agents_drill_status_take)(void *ctx, uint32_t agent, const Conclave__Drill__Status *status);

void agents_on_drill_status(struct agents *a, agents_drill_status_take take, void *ctx);
void agents_drill_status(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena);
/* Whether the agent is connected and may cut its host off. */
bool agents_run_drills(struct agents *a, uint32_t agent);
/* Adds the fence. Drops the order unless agents_run_drills is true. */
void agents_send_drill_order(struct agents *a, uint32_t agent, Conclave__Drill__Order order);

#endif
