/* SPDX-License-Identifier: Apache-2.0
 * Writes the incident history (state/incidents/history.h). It observes the masters and agents itself, gets all other
 * problems from the lookout, and proposes what tracker.h makes of them: at most two commands per second.
 *
 * Every master uses it, but only a current leader records. It does nothing below INCIDENTS_LEVEL. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_RECORDER_H
#define CONCLAVE_SCHEDULER_NOTIFY_RECORDER_H

#include "scheduler/node/parts.h"
#include "scheduler/notify/gap_view.h"
#include "scheduler/notify/tracker.h"

struct recorder *recorder_new(struct master_parts *parts); /* never NULL */
void recorder_free(struct recorder *r);
/* Records the election, and the loss of quorum that it has ended. */
void recorder_term_began(struct recorder *r);
void recorder_term_ended(struct recorder *r);
void recorder_tick(struct recorder *r, uint64_t now_ms);
void recorder_take_view(struct recorder *r, uint64_t sender, const struct gap_view *view);
void recorder_agent_rebooted(struct recorder *r, uint32_t agent, uint64_t now_ms);
/* Takes the complete list of alarms and service problems (reader/problem.h). */
void recorder_take_problems(struct recorder *r, const struct buf *problems, uint64_t now_ms);

#endif
