/* SPDX-License-Identifier: Apache-2.0
 * The members of a job, as seen from one of them. */
#ifndef CONCLAVE_CLI_SLURM_STEP_JOB_H
#define CONCLAVE_CLI_SLURM_STEP_JOB_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"
#include "net/address.h"
#include "scheduler/state/batches/terms.h"

#define STEP_NODES_MAX BATCH_GANG_MAX
#define STEP_KEY_BYTES 32

/* Files in the job's directory. The shell code in cli/slurm knows the last three. */
#define STEP_KEY_SOCKET   "key"
#define STEP_CLAIMS_FILE  "claims"
#define STEP_STOPPED_FILE "stopped" /* the member has received its stop signal */
#define STEP_STARTED_FILE "step"    /* a step has started on the member */
#define STEP_REFUSED_FILE "refused" /* steps that Slurm might have run; the job fails */
#define STEP_REQUEUE_FILE "../.requeue"

struct step_job {
    char sandbox[PATH_MAX];
    int directory_fd;
    unsigned count, rank, attempt;
    struct address addresses[STEP_NODES_MAX];
    uint8_t key[STEP_KEY_BYTES];
};

/* Reads the variables of the gang. `program` is the path of slurmstepd, which is in SANDBOX/.slurm. */
int step_job_read(struct step_job *ret, const char *program, struct err *err);
/* Moves the key from the environment into the job. */
int step_job_key_take(struct step_job *job, struct err *err);
/* The key is never stored in the sandbox, whose files other users may be allowed to read. Instead, the daemon sends it
 * to processes of its own user. These return the listening socket or an error, answer one client, and ask. */
int step_job_key_listen(const struct step_job *job, struct err *err);
void step_job_key_send(const struct step_job *job, int listener);
int step_job_key_fetch(struct step_job *job, struct err *err);

bool step_job_has_file(const struct step_job *job, const char *name);
/* Appends to a file in the job's directory, and creates it if necessary. Errors are ignored. */
void step_job_append(const struct step_job *job, const char *name, const char *text);
/* Returns the value of an environment variable, or `fallback` unless it begins with a number. */
unsigned step_variable_number(const char *name, unsigned fallback);
/* Splits a copy of a comma-separated variable. The copy is never freed. Returns the number of items. */
unsigned step_variable_list(const char *name, char *ret[STEP_NODES_MAX]);

#endif
