/* SPDX-License-Identifier: Apache-2.0
 * The token of an attempt that has an identity (state/batches/identity.h).
 *
 * A batch gets a random key when it is submitted. A token is the HMAC of the attempt's name and launch ID under that
 * key, in the format of net/credential.h. So every master can compute it, a new leader sends the same one again, and
 * neither the log nor the state has a record for each token.
 *
 * The key is the first entry of the batch's sealed environment, which no task inherits. It is thereby encrypted in the
 * log and in backups, encrypted again by a key rotation without changing, and dropped with the batch. */
#ifndef CONCLAVE_SCHEDULER_NODE_JOB_TOKEN_H
#define CONCLAVE_SCHEDULER_NODE_JOB_TOKEN_H

#include "net/credential.h"
#include "scheduler/node/keys.h"

#define JOB_KEY_PREFIX      "CONCLAVE_JOB_KEY="
#define JOB_KEY_DIGITS      64
#define JOB_KEY_ENTRY_BYTES (sizeof JOB_KEY_PREFIX + JOB_KEY_DIGITS) /* with the terminator */

void job_key_generate(char ret[JOB_KEY_ENTRY_BYTES]);

/* The name in a job's token is "job/" and its task ID. No user's name has a slash, so agents reject the token. */
void job_name_make(const char *task_id, char ret[CREDENTIAL_NAME_BYTES]);
/* Returns the task ID in such a name, or NULL for any other name. */
const char *job_name_task(const char *name);

/* The task's batch must have an identity. Returns ERR_NOT_FOUND if this master lacks the key of the environment, and
 * ERR_CORRUPT if that does not begin with a job key. */
int job_token_make(const struct state *state, const struct keys *keys, const struct task *task,
                   char ret[CREDENTIAL_SECRET_BYTES]);

#endif
