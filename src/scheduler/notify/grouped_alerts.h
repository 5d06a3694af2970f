/* SPDX-License-Identifier: Apache-2.0
 * Rewrites a list of problems so that the webhook gets one alert for each cause. Pure.
 *
 * The alert of a failed machine or master comes from its incident (grouping.h) and lists the impact. The problems that
 * it explains fire no alerts, and neither do services whose dependency has one. All other problems pass unchanged. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_GROUPED_ALERTS_H
#define CONCLAVE_SCHEDULER_NOTIFY_GROUPED_ALERTS_H

#include "scheduler/notify/grouping.h"
#include "scheduler/state/notices.h"

/* `problems` has the alarms and the problems of services. Appends the result. */
void alerts_group(const struct state *state, const struct buf *problems, uint64_t wall_ms, struct buf *ret);
/* Whether the alert fired during a drill and belongs to its incident. Receivers may mute such alerts, so one with an
 * unknown cause does not count. */
bool alert_is_of_drill(const struct state *state, const struct notice *notice);

#endif
