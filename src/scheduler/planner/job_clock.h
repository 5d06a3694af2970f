/* SPDX-License-Identifier: Apache-2.0
 * Says what the clock asks of a job: a run, or only its next due time. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_JOB_CLOCK_H
#define CONCLAVE_SCHEDULER_PLANNER_JOB_CLOCK_H

#include "scheduler/state/services/services.h"
#include "services/spec/cron.h"

#define JOB_LATE_S     5    /* a run that begins more than this after its due time is marked late */
#define JOB_MISSED_MAX 1000 /* missed runs are counted up to here */

struct job_due { /* points into itself, so it must not be moved */
    Conclave__Log__JobRun command;
    char label[SLOT_LABEL_MAX + 1];
};

/* False: nothing is to be done. Of several due times that have passed, only the latest gets a run. */
bool job_clock(const struct service *job, const struct cron *cron, const struct zone *zone, uint64_t wall_s,
               struct job_due *ret);

/* Returns whether the job's schedule was advanced by a clock that has since been corrected. */
bool job_needs_rewind(const struct service *job, uint64_t wall_s);

#endif
