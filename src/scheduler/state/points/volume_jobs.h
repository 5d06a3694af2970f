/* SPDX-License-Identifier: Apache-2.0
 * A volume job is one snapshot or restore of up to VOLUME_JOB_ITEMS_MAX volumes in one role. Pure.
 *
 *   snapshot   CAPTURING -> DONE
 *   restore    [WAITING ->] PREPARING -> STOPPING -> SETTING_ASIDE -> INSTALLING -> DONE
 *
 * Any phase can end in FAILED. Before INSTALLING, that leaves all data unchanged. From STOPPING on, the job *holds* its
 * volumes, and a rollback also holds the services that it changes: their tasks stop, and no others launch. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_VOLUME_JOBS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_VOLUME_JOBS_H

#include "scheduler/state/points/points.h"

#define VOLUME_JOB_ITEMS_MAX    256
#define VOLUME_JOBS_ACTIVE_MAX  128
#define VOLUME_JOBS_OF_ROLE_MAX 32  /* active ones */
#define VOLUME_JOBS_MAX         384 /* a new job replaces the oldest result, preferably that of a scheduled snapshot */
#define VOLUME_JOB_DETAIL_MAX   500

#define VOLUME_JOB_STEP(what) CONCLAVE__LOG__VOLUME_JOB_STEP__WHAT__##what

enum volume_job_phase { /* records store these values */
                        VOLUME_JOB_CAPTURING = 1,
                        VOLUME_JOB_WAITING, /* for removed volumes to reach the trash; the job has no items yet */
                        VOLUME_JOB_PREPARING,
                        VOLUME_JOB_STOPPING,
                        VOLUME_JOB_SETTING_ASIDE,
                        VOLUME_JOB_INSTALLING,
                        VOLUME_JOB_DONE,
                        VOLUME_JOB_FAILED
};

static inline bool volume_job_is_active(const struct volume_job *job) {
    return job->phase < VOLUME_JOB_DONE;
}
static inline bool volume_job_restores(const struct volume_job *job) {
    return job->cause == POINT_CAUSE(RESTORE);
}
static inline bool snapshot_item_is_open(const struct volume_job_item *item) {
    return !item->done && !*item->error;
}
/* "capturing", "waiting", "preparing", "stopping", "setting-aside", "installing", "done" or "failed". */
const char *volume_job_phase_name(const struct volume_job *job);

/* Each returns NULL if there is none. Walks begin with 0 or NULL. */
const struct volume_job *state_volume_job(const struct state *state, uint64_t number);
const struct volume_job *state_volume_job_by_id(const struct state *state, uint64_t id);
const struct volume_job *state_volume_job_next(const struct state *state, uint64_t number);
const struct volume_job *active_volume_job_after(const struct state *state, const struct volume_job *job);
const struct volume_job *stack_restore_job(const struct state *state, const char *role, const char *stack); /* active */
const struct volume_job *volume_snapshot_job(const struct state *state, const struct volume *volume);       /* active */
const struct volume_job_item *volume_job_item(const struct state *state, const struct volume_job *job, uint32_t i);

/* Whether an active restore reads the point, or has created it. */
bool point_is_in_use(const struct state *state, const struct point *point);
/* Returns the ID of the point that the agent with this uuid creates for item `i`. */
uint64_t volume_job_point_id(const struct volume_job *job, uint32_t i, const uint8_t home[16]);
/* Returns why the item's volume no longer allows the job to continue, or NULL. */
const char *volume_job_item_fault(const struct state *state, const struct volume_job *job,
                                  const struct volume_job_item *item);
/* Returns a task that must end before the restore can leave STOPPING, or NULL. */
const struct task *volume_job_awaited_task(const struct state *state, const struct volume_job *job);
/* Returns a held volume that the slot's tasks mount, or that its next task would write; or NULL. */
const struct volume *slot_held_volume(const struct state *state, const struct slot *slot);
/* Whether the slot must have no task, because of such a volume or because its service is held. */
bool slot_is_held(const struct state *state, const struct slot *slot);
/* The epoch to which an agent's progress with the volume applies. It is 0 for a local volume. */
uint64_t volume_job_epoch(const struct volume *volume);

#endif
