/* SPDX-License-Identifier: Apache-2.0
 * Builds an agent's orders for restore points from the state. It performs no I/O. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_POINT_ORDERS_H
#define CONCLAVE_SCHEDULER_AGENTS_POINT_ORDERS_H

#include "scheduler/planner/volume_job_plan.h"
#include "wire/arena.h"
#include "wire/replica.h"

enum replica_disposal {
    REPLICA_TO_TRASH,
    REPLICA_TO_DELETE,
    REPLICA_AWAITS_PRIMARY /* it stays until the primary has moved its image to the trash */
};

/* Decides what happens to the data of a replica that its agent is to remove. */
enum replica_disposal replica_disposal(const struct volume_job_scene *scene, const struct agent *agent,
                                       const struct replica_view *view);

/* Fills in all but the fence. `volume_orders` are the VOLUME_ORDERS that follow, and `secret` is that of this term.
 * The result borrows from them and from the state. Returns false if the arena is full. */
bool point_orders_make(const struct volume_job_scene *scene, const struct agent *agent,
                       const Conclave__Link__VolumeOrders *volume_orders, const uint8_t secret[16], struct arena *arena,
                       Conclave__PointLink__Orders *ret);

#endif
