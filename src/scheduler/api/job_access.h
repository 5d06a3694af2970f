/* SPDX-License-Identifier: Apache-2.0
 * Authenticates the requests that a job makes with its own credential, and limits them to a list of operations.
 *
 * Within those, state/sight.h decides which batches it reaches, and batches/identity.h what it may submit. */
#ifndef CONCLAVE_SCHEDULER_API_JOB_ACCESS_H
#define CONCLAVE_SCHEDULER_API_JOB_ACCESS_H

#include "net/api/operations.h"
#include "scheduler/node/authenticate.h"

/* Finds the job whose token this is. The credential must have a job's name (node/job_token.h). */
bool job_authenticate(const struct leader *lead, const struct credential *credential, struct caller *ret,
                      struct refusal *ret_refusal);
/* Finds the current permissions of a job that was authenticated earlier, or by another master. */
bool job_caller_find(const struct leader *lead, const char *task_id, struct caller *ret, struct refusal *ret_refusal);
/* Finds the current permissions of the user for whom a job acts. */
void job_submitter_find(const struct state *state, uint64_t batch, struct caller *ret);
/* Whether the job may use this operation, which is NULL for a route outside /conclave/v1. */
bool job_may_use(const struct caller *job, const struct api_operation *operation, struct refusal *ret_refusal);

#endif
