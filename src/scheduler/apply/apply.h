/* SPDX-License-Identifier: Apache-2.0
 * The files apply_*.c share these functions. Each command has one apply function (command.h). That function decides
 * from the command and the state alone, before it changes anything. So a refused command changes nothing. */
#ifndef CONCLAVE_SCHEDULER_APPLY_H
#define CONCLAVE_SCHEDULER_APPLY_H

#include "scheduler/state/state_private.h"

#define APPLY_DECLARE(field, type, level)                                                                              \
    enum outcome_code apply_##field(struct apply *a, const Conclave__Log__##type *c);
COMMANDS(APPLY_DECLARE)
#undef APPLY_DECLARE

/* Sets the reason and returns OUTCOME_REFUSED, so that it can end an apply function. */
enum outcome_code apply_refuse(struct apply *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Appends a zeroed effect. */
struct effect *effect_add(struct apply *a, enum effect_type type);
void effect_task(struct apply *a, enum effect_type type, const struct task *task);
void effect_ack(struct apply *a, const struct task *task, const uint8_t uuid[16]);
void effect_framework(struct apply *a, enum effect_type type, const struct framework *framework);
void effect_agent(struct apply *a, enum effect_type type, const struct agent *agent);

/* The framework of a command; or NULL and *ret_code: NOT_FOUND, or REFUSED if it is removed or inner. */
struct framework *apply_framework(struct apply *a, uint32_t number, enum outcome_code *ret_code);
/* Makes the inner framework of a role and returns its number; or 0, with the reason set. */
uint32_t apply_inner_framework(struct apply *a, const char *role);
/* Says whether that would be refused, and changes nothing. *roles and *bytes have what the command has added before,
 * and are raised. */
enum outcome_code inner_framework_check(struct apply *a, const char *role, uint64_t *roles, uint64_t *bytes);
void apply_framework_remove(struct apply *a, struct framework *framework);

/* The task's open update is acknowledged. If it was the last one, the task is completed. */
void apply_acknowledge(struct apply *a, struct task *task);
/* Sets the task's latest state, whatever its framework has been told. A terminal state frees its resources. Returns
 * true if the latest state has changed. */
bool apply_latest(struct apply *a, struct task *task, uint32_t latest);
/* The agent that an operator names; or NULL and *ret_code: NOT_FOUND, or REFUSED if an operator has given it up. */
struct agent *apply_agent_named(struct apply *a, const char *id, enum outcome_code *ret_code);
/* A copy has returned to the agent. If that is drained, the drain begins anew, so that no task is younger than it. */
void apply_drain_renew(struct apply *a, struct agent *agent);
/* The agent is not being drained any more. */
void apply_drain_end(struct apply *a, struct agent *agent);
/* Gives the agent the marks that the schedule of maintenance has for it, and acts on them. */
void apply_maintenance_follow(struct apply *a, struct agent *agent);

/* The task's kill is wanted. A repeated one may only shorten the grace; true if it changes anything. */
bool apply_kill(struct apply *a, struct task *task, uint64_t grace_ms);
/* Kills a batch's task or a revocable one through no fault of its own. False: it is neither, or ends already. */
bool apply_evict(struct apply *a, struct task *task);
/* Frees the task's resources, with the effect that says so. */
void apply_release(struct apply *a, struct task *task);
/* Tells the framework that the task is unreachable. If the state already knows how it ended, that is told instead,
 * because the agent may never return to send its last update.
 * A copy of a service is UNREACHABLE until its kill is wanted, and only then LOST. */
void apply_unreachable(struct apply *a, struct task *task);
/* Its framework is gone: what has ended goes to the history, the rest is to be killed. */
void apply_orphan(struct apply *a, struct task *task);
/* Ends a task by a state that apply makes; the framework is told, unless it has been removed. */
void apply_finish(struct apply *a, struct task *task, uint32_t state, int mesos_reason, const char *reason);
/* What a framework is told of a task that is lost: `aware` if it is PARTITION_AWARE, else LOST. */
uint32_t lost_state(const struct framework *framework, uint32_t aware);
/* Ends a task on which its agent will report no more, if the state already knows how it ended. Otherwise it returns
 * false, and the caller must choose the terminal state. */
bool apply_end_known(struct apply *a, struct task *task, int mesos_reason, const char *reason);

#endif
