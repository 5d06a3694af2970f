/* SPDX-License-Identifier: Apache-2.0
 * TaskInfo.check of one task. It runs like a health check, but its result is only reported and never judged. Pure. */
#ifndef CONCLAVE_AGENT_TASK_CHECK_H
#define CONCLAVE_AGENT_TASK_CHECK_H

#include "wire/health_check.h"

#define CHECK_NO_RESULT (-1) /* it has not run yet, has timed out, or has got no HTTP answer */

struct task_check {
    struct health_check check; /* its path is kept behind this struct */
    int result;                /* an exit code, an HTTP status, or whether TCP has connected */
    bool untold;               /* no update has carried this result yet */
    bool ran;                  /* since the agent's start */
};

/* The caller frees the result with free(). Returns NULL if the task has no valid check, or if memory runs out. */
struct task_check *task_check_new(const Mesos__V1__TaskInfo *task);
void task_check_take(struct task_check *c, int result);

struct check_status {
    Mesos__V1__CheckStatusInfo info;
    Mesos__V1__CheckStatusInfo__Command command;
    Mesos__V1__CheckStatusInfo__Http http;
    Mesos__V1__CheckStatusInfo__Tcp tcp;
};
/* Returns the message for a TaskStatus, which lies in `room`. */
Mesos__V1__CheckStatusInfo *task_check_status(const struct task_check *c, struct check_status *room);

#endif
