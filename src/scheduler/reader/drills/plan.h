/* SPDX-License-Identifier: Apache-2.0
 * Finds the target of a drill, and lists the services and sites to measure. reader/survival predicts their outages. */
#ifndef CONCLAVE_SCHEDULER_READER_DRILLS_PLAN_H
#define CONCLAVE_SCHEDULER_READER_DRILLS_PLAN_H

#include "scheduler/reader/drills/messages.h"
#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

/* Sets `plan` and `agents`, unless the target does not exist. Returns false if the prediction is incomplete. */
bool drill_plan_make(const struct question *q, const struct view *view, struct arena *arena,
                     Conclave__Drill__Survey *ret);
/* Whether a cut of this duration can make its agents unreachable, so that their framework tasks are lost. */
bool drill_loses_tasks(const struct state *state, uint64_t duration_ms);

#endif
