/* SPDX-License-Identifier: Apache-2.0
 * Keeps the table of restore points in step with the agents' disks, sends their orders, and drives volume jobs. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_POINTS_H
#define CONCLAVE_SCHEDULER_AGENTS_POINTS_H

#include "scheduler/agents/point_orders.h"
#include "scheduler/agents/private.h"

void agents_points_clear(struct agents *a); /* at the end of a term */
void agents_points_tick(struct agents *a);
struct volume_job_scene agents_point_scene(struct agents *a);

/* Keeps a POINTS frame. Returns false if it is invalid. */
bool link_points_take(struct agent_link *l, const uint8_t *payload, size_t len);
/* Proposes what is news in the agent's report. Returns true if there is nothing left to propose. */
bool link_points_follow(struct agents *a, struct agent_link *l, const struct agent *agent, struct arena *arena);
/* Whether the agent may have moved data to the trash that the state does not list yet. */
bool link_points_are_pending(const struct agents *a, const struct agent_link *l);
/* Sends the orders if they have changed. Returns false if `volume_orders` must not be sent yet. */
bool link_points_order(struct agents *a, struct agent_link *l, const Conclave__Link__VolumeOrders *volume_orders,
                       struct arena *arena);

#endif
