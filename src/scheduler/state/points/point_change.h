/* SPDX-License-Identifier: Apache-2.0
 * Creates, changes and drops the records of this directory. Only for the files of the pure core. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_POINT_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_POINT_CHANGE_H

#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/state_private.h"

void point_join(struct state *state, struct point *point); /* indexes the newest record once it is filled in */
struct point *point_change(struct state *state, const struct point *point);
void point_drop(struct state *state, const struct point *point); /* it has no mirrors */
void point_rehome(struct state *state, struct point *point, const uint8_t home[16], const char *machine);

struct mirror *mirror_add(struct state *state, const struct point *point, const uint8_t home[16], const char *machine,
                          enum mirror_phase phase);
struct mirror *mirror_change(struct state *state, const struct mirror *mirror);
void mirror_drop(struct state *state, const struct mirror *mirror);
void evicted_point_add(struct state *state, const struct point *point);

struct protection *protection_add(struct state *state, const char *role, const char *name, const char *stack);
void protection_drop(struct state *state, const struct protection *protection);

/* The ID is unused, and volume_job_limit_check has passed. */
struct volume_job *volume_job_add(struct apply *a, uint64_t id, const char *role, uint32_t cause,
                                  enum volume_job_phase phase);
struct volume_job *volume_job_change(struct state *state, const struct volume_job *job);
void volume_job_phase_set(struct apply *a, struct volume_job *job, enum volume_job_phase phase);
/* One command adds all items of a job. */
struct volume_job_item *volume_job_item_add(struct state *state, struct volume_job *job, const struct volume *volume);
struct volume_job_item *volume_job_item_change(struct state *state, const struct volume_job *job, uint32_t i);
/* The lost cluster may have finished a restore long ago, so restored masters never continue a job. */
void volume_jobs_begin_incarnation(struct state *state);

/* The hooks of tables.h. */
const char *points_link(struct state *state);
const char *points_fault(const struct state *state);
const char *mirrors_link(struct state *state);
const char *mirrors_fault(const struct state *state);
const char *protections_link(struct state *state);
const char *protections_fault(const struct state *state);
const char *volume_jobs_fault(const struct state *state);

#endif
