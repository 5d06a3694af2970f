/* SPDX-License-Identifier: Apache-2.0
 * The executors of this agent, and the tasks that belong to them. An executor's container is in the task table, and
 * lifecycle.h runs it like any other. Its tasks are there too, and wait until it is ready.
 *
 * A custom executor gets its tasks on its event stream, and reports their states. A start marker is written first, so
 * no task is delivered twice. The default executor's tasks get containers of their own. */
#ifndef CONCLAVE_AGENT_ENGINE_EXECUTORS_H
#define CONCLAVE_AGENT_ENGINE_EXECUTORS_H

#include "agent/task/launch.h"
#include "agent/lifecycle/lifecycle.h"

struct executor;
struct executors;

struct executors_options { /* all pointers are borrowed */
    struct store *store;
    struct lifecycle *lifecycle;
    struct reporter *reporter;
    uint64_t timeout_ms;       /* for an executor to subscribe, and for the rest of a group to arrive */
    void (*on_due)(void *ctx); /* asks for executors_settle at the end of this turn of the loop */
    void *ctx;
};

struct executors *executors_new(const struct executors_options *options);
/* Call it after the HTTP server has closed, and before the tasks are freed. It accepts NULL. */
void executors_free(struct executors *all);

/* Takes note of an executor or of its task, and ignores a command task. Returns false if memory runs out. */
bool executors_add(struct executors *all, struct instance *task, const struct launch_task *launched);
/* Returns true if an executor has the task. Then that executor decides when it starts. */
bool executors_has_member(const struct instance *task);
/* Recovery calls this instead of executors_add.
 * The result is true for a custom executor's task, which has no shim to adopt. */
bool executors_resume(struct executors *all, struct instance *task, const struct launch_task *launched);
/* Call it before a task leaves the table. */
void executors_forget(struct executors *all, struct instance *task);
/* Returns true if a custom executor will get the KILL, or if a default executor will end after its tasks. Otherwise the
 * caller kills the container. */
bool executors_kill(struct executors *all, struct instance *task, uint64_t grace_ms);
/* Ends a live custom executor after its tasks' grace periods, of at most `max_ms`. Returns false for anything else. */
bool executors_drain(struct executors *all, const struct instance *executor, uint64_t grace_ms, uint64_t max_ms);
/* Ends every executor because of a halt, and the tasks that they have not got yet. A custom executor has the longest
 * grace of its tasks, if that is longer than its own. The caller ends the tasks that have containers. */
void executors_halt(struct executors *all, enum halt halt);
/* Passes a framework's message on, or drops it. */
void executors_message(struct executors *all, const Conclave__Link__ExecutorMessage *message);

/* Delivers, starts and ends what is due. lifecycle_flush must follow. It fails only if the journal does. */
int executors_settle(struct executors *all, struct err *err);
/* Restarts the time within which executors must subscribe. */
void executors_wait_anew(struct executors *all);
/* While this is true, executors_settle must also run each second. */
bool executors_exist(const struct executors *all);

/* Returns the sandbox of the task's executor in `ret`, or NULL. */
const char *executors_sandbox(const struct executors *all, const struct launch_task *launched, char ret[TASK_PATH_MAX]);
/* These two return a custom executor that has not ended, or NULL. */
struct executor *executors_find(const struct executors *all, const char *framework_id, const char *executor_id);
struct executor *executors_by_token(const struct executors *all, const char *token);

#endif
