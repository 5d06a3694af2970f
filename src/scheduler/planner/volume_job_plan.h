/* SPDX-License-Identifier: Apache-2.0
 * Decides the next step of a volume job from the state and the agents' reports. Pure.
 *
 * Before the point of no return, a job fails rather than wait for a machine. After it, the job waits until an operator
 * cancels it or gives the machine up. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_VOLUME_JOB_PLAN_H
#define CONCLAVE_SCHEDULER_PLANNER_VOLUME_JOB_PLAN_H

#include "conclave/point_link.pb-c.h"
#include "scheduler/state/points/volume_jobs.h"

#define VOLUME_JOB_ABSENCE_MS    15000    /* for an agent to reconnect, or for a volume to fail over */
#define VOLUME_JOB_STALL_MS      21600000 /* without progress, while the services run */
#define VOLUME_JOB_HELD_STALL_MS 900000   /* likewise, while they are stopped */

#define RESTORE_STEP(step)  CONCLAVE__POINT_LINK__RESTORE_ORDER__STEP__##step
#define JOB_PROGRESS(state) CONCLAVE__POINT_LINK__PROGRESS__STATE__##state

struct point_reporter {
    bool connected;                            /* it has sent a report on its current link */
    const Conclave__PointLink__Report *report; /* NULL until the state has the points of the last one */
};

struct volume_job_scene {
    const struct state *state;
    uint64_t now_ms; /* monotonic */
    struct point_reporter (*reporter_of)(void *ctx, const struct agent *agent);
    void *ctx;
};

struct volume_job_timer { /* the leader keeps one for each job; it begins as zeros */
    uint32_t phase;
    uint64_t copied_bytes;
    uint64_t progress_ms, connected_ms, published_ms;
};

struct volume_job_plan { /* points into itself, so it must not be moved */
    Conclave__Log__VolumeJobStep step;
    uint64_t epochs[VOLUME_JOB_ITEMS_MAX];
    uint32_t items[VOLUME_JOB_ITEMS_MAX], reused_images[VOLUME_JOB_ITEMS_MAX];
    char detail[VOLUME_JOB_DETAIL_MAX + 1];
};

/* Returns the step that the primaries of a restore must take in the job's phase. */
Conclave__PointLink__RestoreOrder__Step restore_step_of(const struct volume_job *job);
/* Returns whether the active job has a step to propose. */
bool volume_job_plan(const struct volume_job_scene *scene, const struct volume_job *job, struct volume_job_timer *timer,
                     struct volume_job_plan *ret);

#endif
