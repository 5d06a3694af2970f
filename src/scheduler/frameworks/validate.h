/* SPDX-License-Identifier: Apache-2.0
 * The rules of calls that need no state. Clients see the texts in 400 answers, ERROR events or TASK_ERROR
 * updates. Pure. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_VALIDATE_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_VALIDATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/resources.h"

#define VALIDATE_REFUSE_MS_DEFAULT 5000
#define VALIDATE_REFUSE_MS_MAX     (365ull * 86400 * 1000)

/* Required sub-messages and ids of a call by its type: ERR_INVALID with the text for the 400. */
int validate_call(const Mesos__V1__Scheduler__Call *call, struct err *err);
/* FrameworkInfo of SUBSCRIBE: ERR_INVALID with the text of the ERROR event. */
int validate_framework(const Mesos__V1__Scheduler__Call__Subscribe *subscribe, struct err *err);
/* Returns how many roles a valid FrameworkInfo subscribes to, and their names. With none, *ret has "*". */
size_t validate_roles_of(const Mesos__V1__FrameworkInfo *info, char *const **ret);
/* failover_timeout in milliseconds, after validate_framework. */
uint64_t validate_failover_ms(const Mesos__V1__FrameworkInfo *info);
/* One task of a LAUNCH: ERR_INVALID with the text of its TASK_ERROR, else its resources (owned by the caller). */
/* With `reserved` the resources may have reservations and persistent volumes. */
int validate_task(const Mesos__V1__TaskInfo *task, const char *agent_id, bool reserved, struct resources *ret,
                  struct err *err);
/* Filters.refuse_seconds as milliseconds: default 5 s; negative or NaN 5 s; at most 365 days. */
uint64_t validate_refuse_ms(const Mesos__V1__Filters *filters);

/* Checks an executor, and returns its resources, which may be empty. `as_task` is from executor_as_task. */
int validate_executor(const Mesos__V1__ExecutorInfo *e, const Mesos__V1__TaskInfo *as_task, bool reserved,
                      struct resources *ret, struct err *err);

#endif
