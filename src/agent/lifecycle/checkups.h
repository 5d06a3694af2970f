/* SPDX-License-Identifier: Apache-2.0
 * Runs the health checks of this agent's tasks: a command by the task's shim (command_check.h), HTTP and TCP from here
 * (net/probe.h). health.h says when, and what follows from a result.
 *
 * There may be thousands of tasks. Each has at most one check at a time. A check uses the descriptor that was budgeted
 * for starting the task. At most CHECKUPS_AT_ONCE checks run at once and the others queue, which spreads out a burst. A
 * check stops counting towards that limit after CHECKUPS_YOUNG_MS, so checks that hang do not block the queue. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_CHECKUPS_H
#define CONCLAVE_AGENT_LIFECYCLE_CHECKUPS_H

#include "agent/store/task_table.h"
#include "agent/task/check.h"
#include "agent/task/health.h"
#include "net/net.h"

#define CHECKUPS_AT_ONCE  64
#define CHECKUPS_YOUNG_MS 250
#define CHECKUPS_LATE_MS  5000 /* a command's result may arrive this long after its timeout */

struct checkups; /* opaque */

struct checkups_options {
    struct net *net;
    int work_fd;
    const char *endpoint; /* HOST:PORT of the agent */
    /* These pass on the result of health_take. They may call checkups_remove. */
    void (*on_changed)(void *ctx, struct instance *task);
    void (*on_over)(void *ctx, struct instance *task);
    void *ctx;
};

struct checkups *checkups_new(const struct checkups_options *options); /* NULL without memory */
/* Ends all checks. Then run the loop until idle, and call checkups_free. */
void checkups_close(struct checkups *c);
void checkups_free(struct checkups *c);

/* Reads the task's health check and its check from its launch. A resumed task must have its updates already. */
void checkups_describe(struct instance *task, const Mesos__V1__TaskInfo *info);
/* The task's command runs: it is checked from now on, if it asks for that. */
void checkups_add(struct checkups *c, struct instance *task);
/* Stops checking a task that is being killed or has ended. Does nothing if the task is not being checked. */
void checkups_remove(struct checkups *c, struct instance *task);
/* Forgets the results of the previous run before the task is restarted. The start period applies again. */
void checkups_reset(struct instance *task);

/* Returns the result of the task's health check, or NULL if it has none. */
const struct health *checkups_health(const struct instance *task);
/* Returns the result of its TaskInfo.check, or NULL if it has none. */
const struct task_check *checkups_check(const struct instance *task);
/* Returns true once for each new result of that check. The caller must report it. */
bool checkups_take_news(struct instance *task);
/* Whether it has to be reported that the task is spent (health.h). Each such report is asked for once. */
bool checkups_take_spent(struct instance *task);

#endif
