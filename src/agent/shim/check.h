/* SPDX-License-Identifier: Apache-2.0
 * The health check of a task, when it is a command. Its agent says when (SHIM_CHECK). The shim runs it beside the task:
 * in its namespaces, control group and sandbox, with its environment, as its user.
 *
 * Between shim and command stands a keeper, a process that waits for the command and ends it when it takes too long.
 * Whatever the command starts is below the keeper and ends with the check. All of it counts as the task's own, and ends
 * with the task at the latest.
 *
 * The answer is an exit record (spec.h), written at once into the FIFO `checked` of the container's directory. Its text
 * is the last line that the command has printed. The check is skipped if the FIFO has no reader, because then the agent
 * has gone. */
#ifndef CONCLAVE_AGENT_SHIM_CHECK_H
#define CONCLAVE_AGENT_SHIM_CHECK_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/common/cgroup.h"
#include "agent/common/spec.h"

#define SHIM_CHECK_FIFO      "checked"
#define SHIM_INFO_CHECK_FIFO "checked-info"

struct shim_check {
    char *title;  /* the shim's word in its command line, "shim" */
    bool info;    /* it runs TaskInfo.check, and not the health check */
    pid_t keeper; /* 0: no check is under way */
    bool again;   /* another one was ordered meanwhile */
};

/* Does nothing for a task without such a check. While one is under way, the next begins when it is over. */
void shim_check_start(struct shim_check *c, const struct spec *spec, const struct cgroup *group);
/* A child of the shim was reaped: perhaps the keeper. */
void shim_check_reaped(struct shim_check *c, pid_t pid, const struct spec *spec, const struct cgroup *group);

#endif
