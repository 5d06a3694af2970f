/* SPDX-License-Identifier: Apache-2.0
 * The answer to QUESTION_TROUBLES: the machines that are lost, and the services and jobs that are in trouble. It has
 * them as `begun` of a conclave.log.NoticeChange.
 *
 * It lists all that have an open notice, and others until there are TROUBLES_MAX. One more of the kind `cluster` stands
 * for the rest. So no trouble seems to end only because others have begun. */
#ifndef CONCLAVE_SCHEDULER_READER_TROUBLES_H
#define CONCLAVE_SCHEDULER_READER_TROUBLES_H

#include "scheduler/reader/question.h"
#include "scheduler/reader/view.h"

#define TROUBLES_MAX 100

void troubles_write(struct json_writer *w, const struct question *q, const struct view *view);

#endif
