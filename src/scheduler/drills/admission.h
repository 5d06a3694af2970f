/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a drill may start, and how much of an outage it tolerates. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_ADMISSION_H
#define CONCLAVE_SCHEDULER_DRILLS_ADMISSION_H

#include "scheduler/drills/drills.h"
#include "scheduler/reader/drills/messages.h"
#include "scheduler/reader/question.h"

/* Validates the request, and returns the question that plans it. */
int drill_question_make(const Conclave__DrillApi__Request *request, struct question *ret, struct err *err);
/* Completes the survey's plan for this request, and sets its `refusal` if the drill must not start. */
void drill_admit(const struct drill_host *host, const Conclave__DrillApi__Request *request,
                 const Conclave__Drill__Survey *survey, struct arena *arena);
/* Returns why the masters are not healthy or which alarm is active, or NULL. A survey covers everything else. */
char *drill_masters_obstacle(const struct drill_host *host, struct arena *arena);

#endif
