/* SPDX-License-Identifier: Apache-2.0
 * Which frameworks, tasks and services a caller owns or may see. Pure.
 *
 * A task or a service goes with its framework. The inner framework of a role belongs to all who may run there. */
#ifndef CONCLAVE_SCHEDULER_STATE_SIGHT_H
#define CONCLAVE_SCHEDULER_STATE_SIGHT_H

#include "scheduler/state/state.h"
#include "wire/rights.h"

/* Whether it may change the framework, and read the files and environments of its tasks. `f` may be NULL. */
bool caller_owns_framework(const struct caller *caller, const struct framework *f);
/* Whether it may read the output of its tasks: as the owner, or with `logs` in all its roles. `f` may be NULL. */
bool caller_reads_logs(const struct caller *caller, const struct framework *f);
/* Whether it owns the framework, or may view all of its roles. `f` may be NULL. */
bool caller_sees_framework(const struct caller *caller, const struct framework *f);
/* Whether it may see the services and volumes of the role. */
bool caller_sees_role(const struct caller *caller, const char *role);
bool caller_sees_task(const struct caller *caller, const struct state *state, const struct task *task);

/* A job sees its own batch. One that may submit sees all batches of its role, and owns those that it has submitted. */
struct batch;
bool caller_sees_batch(const struct caller *caller, const struct state *state, const struct batch *batch);
/* Whether it may read the batch's variables, input lines and files. */
bool caller_owns_batch(const struct caller *caller, const struct state *state, const struct batch *batch);

#endif
