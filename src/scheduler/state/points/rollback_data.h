/* SPDX-License-Identifier: Apache-2.0
 * Finds the restore points that a stack rollback restores. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_ROLLBACK_DATA_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_ROLLBACK_DATA_H

#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/services/stacks.h"

#define SKIPPED_DATA_LEVEL 6 /* StackRollback has skipped_machines and prepare_data */

/* Selects the machines in a list of UUIDs such as StackRollback.skipped_machines, which it borrows. */
struct machine_filter machine_filter_of(const struct bytes *list);
/* Returns the default target of a rollback with data, or NULL. After a rollback without data, that is the same target
 * again. After one with data, it is the revision before, so the second rollback undoes the first. */
const struct revision *stack_data_rollback_default(const struct stack_record *stack);
/* Returns how many of the stack's volumes have a point from right before the change with this ticket. */
uint32_t ticket_point_count(const struct state *state, const struct stack_record *stack, uint64_t ticket);
/* If the stack was removed at this revision, walks its trashed volumes of this name, newest first. NULL begins. */
const struct point *revision_trash_before(const struct state *state, const struct revision *revision, const char *name,
                                          const struct point *point);

/* With `force`, these two skip the data that cannot be restored instead of setting the plan's obstacle. */

/* Adds the points from before the first change after `target`, or what its removal moved to the trash. */
void rollback_snapshots_add(const struct state *state, const struct revision *target, bool force,
                            struct data_plan *plan);
/* Adds the trashed volumes that `count` copies of the version would otherwise find empty. */
void rollback_trash_add(const struct state *state, const struct version *version, uint32_t count, bool force,
                        struct data_plan *plan);
/* Plans the items of a job that is WAITING. */
void rollback_trash_plan(const struct state *state, const struct volume_job *job, struct data_plan *ret);
/* Whether the plan restores a volume of this name, or waits for one. */
bool data_plan_covers(const struct state *state, const struct data_plan *plan, const char *role, const char *name);

#endif
