/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/job_clock.h"

#include <stdio.h>

#include "base/check.h"
#include "services/spec/calendar.h"
#include "scheduler/state/wall_time.h"

#define CLOCK_CORRECTION_S (UINT64_C(3) * HOUR_S) /* cron also accepts a larger change as a correction */

static void label_write(uint64_t due_s, char ret[SLOT_LABEL_MAX + 1]) {
    struct date date = calendar_date((int64_t)(due_s / DAY_S));
    unsigned second = (unsigned)(due_s % DAY_S);
    int len = snprintf(ret, SLOT_LABEL_MAX + 1, "%04d%02d%02dT%02u%02u%02uZ", date.year, date.month, date.day,
                       second / HOUR_S, second / 60 % 60, second % 60);
    CHECK(len > 0 && len <= SLOT_LABEL_MAX);
}

bool job_clock(const struct service *job, const struct cron *cron, const struct zone *zone, uint64_t wall_s,
               struct job_due *ret) {
    Conclave__Log__JobRun *c = &ret->command;
    conclave__log__job_run__init(c);
    c->name = job->name;
    c->revision = job->revision;
    c->due = job->next_due;
    c->due_after = job->next_due == 0 && wall_s > job->due_after ? wall_s : job->due_after;
    c->next_due = cron_next(cron, zone, c->due_after);
    if (c->next_due != job->next_due) return true; /* the schedule is new, or the rules of its zone have changed */
    if (job->next_due > wall_s) return false;
    c->due_after = cron_latest(cron, zone, job->next_due, wall_s);
    c->next_due = cron_next(cron, zone, c->due_after);
    for (uint64_t due = c->due; due < c->due_after && c->missed < JOB_MISSED_MAX; due = cron_next(cron, zone, due))
        c->missed++;
    c->has_missed = c->missed > 0;
    c->has_late = c->late = c->missed > 0 || wall_s - c->due_after > JOB_LATE_S;
    /* The clock was behind and has returned to where it was. That due time has had its run. */
    if (c->late && c->due_after <= job->rewound_from && job->rewound_from < c->next_due) return true;
    label_write(c->due_after, ret->label);
    c->label = ret->label;
    return true;
}

/* After a small step back that undoes no jump, the job waits, because it has already run at those times. */
bool job_needs_rewind(const struct service *job, uint64_t wall_s) {
    if (job->due_after <= wall_s + WALL_SKEW_MS / 1000) return false;
    bool undoes_jump = job->gap_from <= wall_s && wall_s < job->gap_until;
    return undoes_jump || job->due_after - wall_s > CLOCK_CORRECTION_S;
}
