/* SPDX-License-Identifier: Apache-2.0
 * Decides whether an attempt of a batch has an identity now, and which. Pure.
 *
 * Nothing is issued or revoked. The answer follows from the state at each request, so it changes on every master as
 * soon as that has applied the end of the attempt, or a change of its submitter:
 *
 *   - An attempt has its batch's identity while it is the running one of its index, including its grace period.
 *   - It has none after its submitter is removed, or after the submitter's API token is revoked. A rotation that keeps
 *     the old token for some time is not a revocation.
 *   - A batch that a job has submitted may itself submit only while that job's attempt may. So a stolen credential
 *     cannot be exchanged for one that lasts longer.
 *
 * node/job_token.h has the token, and api/job_access.h what it permits. */
#ifndef CONCLAVE_SCHEDULER_STATE_BATCHES_IDENTITY_H
#define CONCLAVE_SCHEDULER_STATE_BATCHES_IDENTITY_H

#include "scheduler/state/batches/batches.h"
#include "wire/rights.h"

#define JOB_IDENTITY_LEVEL        6
#define JOB_ANCESTORS_MAX         8          /* a batch with more cannot submit */
#define CAPABILITY_GIVES_IDENTITY 1073741824 /* as in link.proto */

/* Returns the task with this ID if it is the running attempt of its index, or NULL. */
const struct task *job_attempt_find(const struct state *state, const char *task_id);
/* Returns JOB_IDENTITY_NONE unless the task, which may be NULL, has an identity now. */
enum job_identity job_identity_now(const struct state *state, const struct task *task);
/* Returns the default for a new batch: the setting of the nearest role that has one, or JOB_IDENTITY_UNSET. */
enum job_identity role_job_identity(const struct state *state, const char *role);

#endif
