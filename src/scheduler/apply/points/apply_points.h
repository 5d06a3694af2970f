/* SPDX-License-Identifier: Apache-2.0
 * The apply functions for restore points (state/points):
 *
 *   apply_point.c        agents' reports, removals and purges
 *   apply_mirror.c       which machines store a point
 *   apply_protection.c   x-backup settings
 *   apply_snapshot.c     snapshot jobs
 *   apply_restore.c      restore jobs, and what they hold
 *   apply_job_step.c     moves jobs through their phases */
#ifndef CONCLAVE_SCHEDULER_APPLY_POINTS_APPLY_POINTS_H
#define CONCLAVE_SCHEDULER_APPLY_POINTS_APPLY_POINTS_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/points/data_plan.h"
#include "scheduler/state/points/point_change.h"
#include "scheduler/state/services/stack_plan.h"

/* ---- apply_point.c ---- */
void point_origin_set(struct point *point, const Conclave__Points__Origin *origin);
/* Call both before the volume loses its claims. The first changes only points, so that the record can be dropped. */
void removal_points_follow(struct apply *a, const struct volume *volume, bool purge);
void removal_origin_keep(struct apply *a, const struct volume *volume, bool purge);

/* ---- apply_mirror.c ---- */
/* Call this after a point's home has lost it. A mirror becomes its home, or else its record is dropped. */
void point_home_lose(struct apply *a, const struct point *point);
/* Call this when the home reports damage. Returns whether a mirror has replaced it. */
bool point_damage_repair(struct apply *a, const struct point *point);
void point_mirrors_remove(struct apply *a, const struct point *point);
/* mirror_report_is_news is true. */
void mirror_found(struct apply *a, const struct point *point, const struct agent *agent, bool is_damaged);
/* These two return whether they have changed the state. */
bool mirror_absent(struct apply *a, const struct point *point, const struct agent *agent);
bool mirror_news_follow(struct apply *a, const struct agent *agent, const Conclave__Log__PointInventory *c);

/* ---- apply_snapshot.c ---- */
enum outcome_code data_obstacle_refuse(struct apply *a, const struct data_obstacle *obstacle);
/* Adds the effect that the job's agents need new orders. */
void volume_job_tell(struct apply *a, const struct volume_job *job);
/* Makes a new point of the volume's current data the newest, if a wrong clock has dated another one later. */
void point_dates_correct(struct apply *a, const struct volume *volume, const struct point *fresh);
/* Completes the job item that a newly reported snapshot belongs to. */
void snapshot_found(struct apply *a, const struct point *point);
/* Does nothing unless the item is open. The job ends with its last item. */
void snapshot_item_fail(struct apply *a, struct volume_job *job, uint32_t i, const char *error);

/* ---- apply_restore.c ---- */
struct volume_job *rollback_job_begin(struct apply *a, const struct stack_record *stack,
                                      const Conclave__Log__StackRollback *c, const struct data_plan *plan,
                                      uint64_t ticket);
void restore_items_add(struct apply *a, struct volume_job *job, const struct data_plan *plan);
/* Holds the services that must not run until the job ends. If the rollback's revision exists, they also switch to
 * their new versions without a rolling update. */
void rollback_services_hold(struct apply *a, const struct volume_job *job, const struct restore_plan *plan);
/* `error` is NULL if the job has succeeded. */
void restore_end(struct apply *a, struct volume_job *job, const char *error);

/* ---- services/apply_stack_rollback.c ---- */
/* Checks that a rollback with data is still possible, and holds its services. With `commit`, it also creates the
 * revision. Unless it returns OUTCOME_OK, it has only set the reason. */
enum outcome_code rollback_continue(struct apply *a, struct volume_job *job, bool commit);
/* The job has failed, and its revision is the stack's latest. If no data has changed, this returns the stack to what it
 * ran before the rollback. Returns whether it did. The caller releases the services and settles the stack. */
bool rollback_undo(struct apply *a, const struct volume_job *job);

#endif
