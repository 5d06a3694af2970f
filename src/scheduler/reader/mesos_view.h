/* SPDX-License-Identifier: Apache-2.0
 * Records as Mesos sees them, for the operator API and the old addresses alike.
 * A message is in the arena and borrows from the state. NULL means that the arena refused. */
#ifndef CONCLAVE_SCHEDULER_READER_MESOS_VIEW_H
#define CONCLAVE_SCHEDULER_READER_MESOS_VIEW_H

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/reader/view.h"

#define VIEW_ARENA_MAX (32u << 20) /* for one record */
#define PID_BYTES      300

/* The task without its resources. Its statuses are the first TASK_RUNNING and the newest one. */
Mesos__V1__Task *view_task(const struct view *view, const struct task *task, struct arena *arena);
Mesos__V1__TaskStatus *view_status(const struct view *view, const struct task *task, struct arena *arena);
const char *view_task_role(const struct view *view, const struct task *task);

Mesos__V1__FrameworkInfo *view_framework_info(const struct framework *f, struct arena *arena);
const Mesos__V1__Scheduler__OfferConstraints *view_constraints(const struct framework *f, struct arena *arena);
bool view_framework_connected(const struct view *view, const struct framework *f);
/* It was connected to an earlier leader, and has not subscribed again yet. */
bool view_framework_recovered(const struct view *view, const struct framework *f);
const char *view_offer_role(const struct framework *f, const struct offer *offer);

Mesos__V1__AgentInfo *view_agent_info(const struct agent *agent, struct arena *arena);
const char *view_agent_pid(const struct agent *agent, char ret[PID_BYTES]);
bool view_agent_deactivated(const struct view *view, const struct agent *agent); /* it is offered to nobody */
bool view_agent_active(const struct view *view, const struct agent *agent); /* it is connected, and not deactivated */

struct drain_message { /* points into itself */
    Mesos__V1__DrainInfo info;
    Mesos__V1__DrainConfig config;
    Mesos__V1__DurationInfo grace;
};
/* False: the agent is not being drained. */
bool view_agent_drain(const struct agent *agent, struct drain_message *ret);

#endif
