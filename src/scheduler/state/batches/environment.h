/* SPDX-License-Identifier: Apache-2.0
 * The environment that the tasks of a batch inherit from their submitter (wire/secrets/environment.h). Pure.
 *
 * It is sealed as a secret is, but lies in the record of its batch. So it has no name by which anything could list or
 * mount it, and it cannot outlive the batch. */
#ifndef CONCLAVE_SCHEDULER_STATE_BATCHES_ENVIRONMENT_H
#define CONCLAVE_SCHEDULER_STATE_BATCHES_ENVIRONMENT_H

#include "scheduler/state/batches/batches.h"
#include "scheduler/state/secrets.h"

#define ENVIRONMENT_KIND      "environment" /* no secret has this kind, so neither opens as the other */
#define ENVIRONMENT_KEY_BYTES 16            /* the id of the key stands before what is sealed */

/* Whether a BatchPut's environment may have this length. */
bool batch_environment_fits(size_t len);
/* Describes it as a secret, whose fields are borrowed. Its name is the batch's key. False: the batch has none. */
bool batch_environment(const struct state *state, const struct batch *batch, struct secret *ret);
/* Returns how many batches have one. It walks all of them. */
uint64_t state_environment_count(const struct state *state);

#endif
