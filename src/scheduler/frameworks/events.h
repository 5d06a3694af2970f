/* SPDX-License-Identifier: Apache-2.0
 * Messages of the Mesos v1 scheduler API, built from the state: statuses and offers. Their memory is the
 * arena's or borrowed from the state, so a message must be encoded before the next apply. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_EVENTS_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_EVENTS_H

#include "mesos/v1/scheduler.pb-c.h"
#include "scheduler/pool/offer.h"
#include "scheduler/node/leader.h"
#include "scheduler/node/master_info.h"
#include "scheduler/state/stock.h"
#include "wire/arena.h"

/* The TaskStatus of a task as a framework sees it now. With `reconciliation`: source MASTER, reason RECONCILIATION, no
 * uuid, no data or message. NULL when the arena refuses. */
Mesos__V1__TaskStatus *event_status(const struct state *state, const struct task *task, bool reconciliation,
                                    struct arena *arena);
/* The same for an UPDATE event. It also shows what only masters know: that a kill is under way, and why. */
Mesos__V1__TaskStatus *event_update(const struct state *state, const struct task *task, bool reconciliation,
                                    struct arena *arena);
/* REASON_AGENT_DRAINING if a drain kills the task, else MESOS_REASON_NONE. */
int event_kill_reason(const struct state *state, const struct task *task);
/* Completes a TASK_UNREACHABLE, and leaves other statuses alone. */
void event_add_unreachable_time(const struct leader *lead, Mesos__V1__TaskStatus *status, struct arena *arena);
/* The id and address of a task's container, as its agent would report them. */
Mesos__V1__ContainerStatus *event_container(const struct state *state, const struct task *task, struct arena *arena);
/* A master-generated status. */
Mesos__V1__TaskStatus *event_status_generated(const char *task_id, const char *agent_id, uint32_t state, int reason,
                                              const char *message, struct arena *arena);
/* Adds the task's executor and agent to such a status, and its container to a TASK_RUNNING. */
void event_add_task(const struct state *state, const struct task *task, Mesos__V1__TaskStatus *status,
                    struct arena *arena);
/* OPERATION_FINISHED, with what it has made. With `reconciliation` it has no uuid. */
Mesos__V1__OperationStatus *event_operation(const struct state *state, const struct operation_record *operation,
                                            bool reconciliation, struct arena *arena);

Mesos__V1__Offer *event_offer(const struct leader *lead, const struct offer *offer, struct arena *arena);
/* The same from any copy of the state. `master` is the text of leader_master_id. */
Mesos__V1__Offer *event_offer_of(const struct state *state, const char *master, const struct offer *offer,
                                 struct arena *arena);
Mesos__V1__URL *event_agent_url(const struct agent *agent, struct arena *arena);
/* The window of an agent, or of a machine of the schedule. */
Mesos__V1__Unavailability *event_unavailability(uint64_t start_ns, bool has_duration, uint64_t duration_ns,
                                                struct arena *arena);
/* {"value": text} messages. */
Mesos__V1__TaskID *event_task_id(const char *value, struct arena *arena);
Mesos__V1__AgentID *event_agent_id(const char *value, struct arena *arena);
Mesos__V1__FrameworkID *event_framework_id(const char *value, struct arena *arena);

/* Returns how the executor ended, encoded as by waitpid; or -1 if that is not known. */
int event_wait_status(const struct state *state, const struct task *executor);

#endif
