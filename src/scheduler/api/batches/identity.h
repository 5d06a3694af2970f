/* SPDX-License-Identifier: Apache-2.0
 * The identity of a new batch, and the rules for a batch that a job submits.
 *
 * Such a batch needs the current permissions of the job's submitter. It also gets nothing that the job lacks, whatever
 * those permissions are: no other role, account or secret, and no less confinement. So whoever may enter the job gains
 * no permission by reading its token. */
#ifndef CONCLAVE_SCHEDULER_API_BATCHES_IDENTITY_H
#define CONCLAVE_SCHEDULER_API_BATCHES_IDENTITY_H

#include "scheduler/state/batches/identity.h"
#include "services/body/batch.h"

/* Returns JOB_IDENTITY_JOB, JOB_IDENTITY_SUBMIT, or JOB_IDENTITY_UNSET for a batch that gets none. */
enum job_identity identity_choose(const struct state *state, const struct compose_batch *batch);
/* Puts a new job key (node/job_token.h) in front of the batch's environment, and wipes the previous buffer. */
int identity_key_add(struct compose_batch *batch, struct arena *arena, struct err *err);

/* Fills in what the child leaves open. It then borrows from the parent's record. */
void child_defaults_set(const struct state *state, const struct batch *parent, struct compose_batch *child);
/* The child's specification must be valid. Returns ERR_FORBIDDEN, and names the first thing that the parent lacks. */
int child_check(const struct state *state, const struct batch *parent, const struct compose_batch *child,
                struct err *err);

#endif
