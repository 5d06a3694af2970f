/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/lifecycle follows each container from its start to its last report. It watches the shim
 * (runner.h), runs the checks (checkups.h), measures the sandbox (disk_limits.h) and sends the updates (reporter.h).
 *
 * Starts, watches and ends tasks. Each event goes through the task's state machine (workload.h): a shim is up or gone,
 * a kill is wanted, a time has come, its health check fails. The updates that follow go to the reporter.
 *
 * Starts of one turn of the loop are made durable together: lifecycle_flush syncs the journal once, and only then
 * spawns the shims. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_LIFECYCLE_H
#define CONCLAVE_AGENT_LIFECYCLE_LIFECYCLE_H

#include <uv.h>

#include "agent/host/containment.h"
#include "agent/lifecycle/host_watch.h"
#include "agent/lifecycle/local_restart.h"
#include "agent/lifecycle/reporter.h"
#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/host/tasks_scope.h"
#include "base/latency.h"
#include "net/net.h"

struct lifecycle; /* opaque */

struct lifecycle_options { /* all pointers are borrowed */
    uv_loop_t *loop;
    struct net *net; /* on the loop */
    struct store *store;
    struct task_table *tasks;
    struct tasks_scope *scope;
    const struct containment *containment; /* what this host permits */
    const char *endpoint;                  /* HOST:PORT of the agent */
    struct reporter *reporter;
    struct host_watch *host;
    /* If this returns false, the task waits and the next lifecycle_flush asks again. */
    bool (*may_start)(void *ctx, const struct instance *task);
    void *ctx;
};

struct lifecycle_stats {
    uint64_t adopted, recovered_ended; /* tasks that recovery found running, and found ended */
    struct latency starts;             /* from the order to exec, of those seen by this agent */
    uint64_t flushes;
};

int lifecycle_open(const struct lifecycle_options *options, struct lifecycle **ret, struct err *err);
/* Stops watching; tasks go on. Then run the loop until idle, and call lifecycle_free before the tasks are freed. */
void lifecycle_close(struct lifecycle *l);
void lifecycle_free(struct lifecycle *l);

/* Queues a task whose directory is ready and whose launch is in the journal. */
void lifecycle_start(struct lifecycle *l, struct instance *task);
/* Syncs the journal and spawns the queued shims at the end of a loop turn. After ERR_IO the journal's state on disk is
 * unknown, and nothing was started. */
int lifecycle_flush(struct lifecycle *l, struct err *err);

/* Goes on with a task of an earlier process: adopts its shim, or finds out how it ended. */
void lifecycle_resume(struct lifecycle *l, struct instance *task);
/* Begins to kill a live task on the leader's order. A `grace_ms` of UINT64_MAX selects the task's own grace period. */
void lifecycle_kill(struct lifecycle *l, struct instance *task, uint64_t grace_ms);
/* The same for a kill that the agent has decided. The task's last status tells `why`. */
void lifecycle_kill_because(struct lifecycle *l, struct instance *task, uint64_t grace_ms, const char *why);
/* Kills a live task immediately for its disk usage. It counts as failed, so its restart policy applies. */
void lifecycle_kill_for_disk(struct lifecycle *l, struct instance *task, const char *why);
/* Ends a live task because of a halt, unless it is being killed already. A copy leaves discovery first; if it `drains`,
 * its stop signal waits for its clients. */
void lifecycle_halt(struct lifecycle *l, struct instance *task, enum halt halt, uint64_t grace_ms, bool drains);
/* Replaces the task's time limit, also for later agent processes. A limit that has passed stops the task at once. */
void lifecycle_time_limit_set(struct lifecycle *l, struct instance *task, uint64_t limit_ms);
/* Lets the executor's sandbox take so many bytes more than its own disk. The limit never shrinks. */
void lifecycle_grow_disk(struct lifecycle *l, struct instance *executor, uint64_t bytes);
/* Each second. `hurry`: the disk will be full soon. */
void lifecycle_tick(struct lifecycle *l, bool hurry);

struct local_restarts *lifecycle_local_restarts(const struct lifecycle *l);
const struct lifecycle_stats *lifecycle_stats(const struct lifecycle *l);

#endif
