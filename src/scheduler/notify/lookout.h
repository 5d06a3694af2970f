/* SPDX-License-Identifier: Apache-2.0
 * Looks for problems every two seconds, passes them to the recorder, and proposes the notices of those that have begun
 * or ended.
 *
 * A problem is a master that does not work, an alarm (alarm_watch.h), or what reader/troubles.h lists. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_LOOKOUT_H
#define CONCLAVE_SCHEDULER_NOTIFY_LOOKOUT_H

#include "scheduler/node/parts.h"
#include "scheduler/notify/alarm_watch.h"
#include "scheduler/notify/outbox.h"
#include "scheduler/notify/recorder.h"

struct lookout *lookout_new(struct master_parts *parts, const struct alarm_watch *alarms, const struct outbox *outbox,
                            struct recorder *recorder);
void lookout_free(struct lookout *l);
/* Only a current leader may call it. */
void lookout_tick(struct lookout *l, uint64_t now_ms);
/* Forgets what it has seen. Call it when the term ends. */
void lookout_reset(struct lookout *l);

#endif
