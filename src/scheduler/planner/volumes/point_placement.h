/* SPDX-License-Identifier: Apache-2.0
 * Judges machines for the data of a restore point. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_VOLUMES_POINT_PLACEMENT_H
#define CONCLAVE_SCHEDULER_PLANNER_VOLUMES_POINT_PLACEMENT_H

#include "scheduler/planner/volumes/volume_space.h"
#include "scheduler/state/points/data_plan.h"

enum point_constraints { CONSTRAINTS_MET, CONSTRAINTS_UNKNOWN, CONSTRAINTS_UNMET };

/* Judges the agent by the services that wrote the point, both as they were then and as they are now. */
enum point_constraints point_constraints(const struct state *state, const struct point *point,
                                         const struct agent *agent);
/* For a restore that creates a volume from a backup, and whose `plan` is valid. If the planned machine lacks the space
 * or violates a constraint, and another one does not, this sets that machine in the command, and updates the plan. */
void backup_restore_place(const struct state *state, struct free_space space, Conclave__Log__VolumeRestore *command,
                          struct data_plan *plan);

#endif
