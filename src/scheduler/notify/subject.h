/* SPDX-License-Identifier: Apache-2.0
 * How a notice stores a problem. Pure.
 *
 * The state allows one open notice for each kind and name, but a subject can have several problems. So the name of a
 * notice is the subject's name, optionally followed by a tab, the severity as a digit, and the cause. This needs no
 * rule in apply, and works at feature level 3. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_SUBJECT_H
#define CONCLAVE_SCHEDULER_NOTIFY_SUBJECT_H

#include "scheduler/reader/problem.h"
#include "scheduler/state/notices.h"

#define KIND_SUMMARY      "cluster"   /* a notice that lists problems without a notice of their own */
#define CAUSE_OF_INCIDENT "incident " /* begins the cause of a notice that stands for a whole incident */

void notice_name_of(const struct problem *problem, char ret[NOTICE_NAME_MAX + 1]);
/* Returns the problem without its role and delay. It borrows from the notice and from `name`. */
struct problem notice_problem(const struct notice *notice, char name[NOTICE_NAME_MAX + 1]);
bool notices_share_subject(const struct notice *a, const struct notice *b);
/* Whether the notice is about a service or a job. */
bool notice_is_of_role(const struct notice *notice);
bool notice_is_of_incident(const struct notice *notice);

#endif
