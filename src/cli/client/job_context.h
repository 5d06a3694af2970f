/* SPDX-License-Identifier: Apache-2.0
 * The identity of the job in which this command runs (wire/secrets/job_identity.h). */
#ifndef CONCLAVE_CLI_CLIENT_JOB_CONTEXT_H
#define CONCLAVE_CLI_CLIENT_JOB_CONTEXT_H

#include <stdbool.h>

#include "net/address.h"
#include "net/credential.h"
#include "net/ports.h"

#define JOB_CONTEXT "@job" /* selects it in --context; no saved login can have this name */

struct job_context {
    struct address masters[MASTERS_MAX];
    size_t master_count;
    char token[CREDENTIAL_SECRET_BYTES + 1]; /* "" without TLS */
    const char *ca;                          /* NULL without TLS */
};

/* Returns false outside of a job with an identity, and if this process cannot read the job's token. */
bool job_context_read(struct job_context *ret);

#endif
