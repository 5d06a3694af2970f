/* SPDX-License-Identifier: Apache-2.0
 * Turns the #SBATCH lines of a script into flags of `conclave batch run`. Pure. */
#ifndef CONCLAVE_CLI_SLURM_JOB_H
#define CONCLAVE_CLI_SLURM_JOB_H

#include "base/buf.h"
#include "base/err.h"

#define SLURM_SCRIPT_MAX    16384 /* bytes; the rest of SPEC_PACKED_MAX is for the wrapper, variables and arguments */
#define SLURM_SPAN_VARIABLE "SLURM_WRAP_SPAN" /* Only a job on several machines has it. */
#define SLURM_KEY_VARIABLE  "SRUN_JOB_KEY"    /* the secret of such a job, in hexadecimal; it is stored encrypted */

struct slurm_size { /* of the job's share of one machine */
    uint64_t processors, megabytes, devices;
};

struct slurm_fit {
    bool multi_node;            /* the setting of the job's role */
    uint32_t machines, fitting; /* all that the cluster knows, and those that are large enough */
};

/* What the command sbatch has besides: a script that need be no file, and options that win over its lines. */
struct slurm_submission {
    const char *text;
    const char *options; /* as #SBATCH lines */
};

/* What the command line says, as far as other flags or Slurm's variables depend on it. NULL and 0: nothing. */
struct slurm_given {
    const char *name, *array, *processors, *time, *role;
    uint64_t gang;
    bool lines, memory, resources, after, workdir, image, user, retries, no_requeue;
    const char *export;                        /* the value of that flag */
    bool functions;                            /* the caller exports some that only bash passes on */
    bool unsealed;                             /* the cluster is too old to seal an environment */
    const struct slurm_submission *submission; /* NULL: the command is conclave batch run */
    bool after_index;
    /* Asks the masters. If they cannot say, or this is NULL, the job stays on one machine. */
    struct slurm_fit (*fit)(void *ctx, struct slurm_size size);
    void *ctx;
};

struct slurm_caller {
    const char *file;      /* the script's name, without directories */
    const char *directory; /* the current one */
    struct slurm_given given;
    char *(*variable)(const char *name); /* as getenv */
};

/* Appends flags in the form --NAME=VALUE, each with a terminator. They belong before those of the command line.
 * `notes` and ERR_INVALID are as in directives_read. The text has at most SLURM_SCRIPT_MAX bytes. */
int slurm_job_flags(const char *text, const struct slurm_caller *caller, struct buf *flags, struct buf *notes,
                    struct err *err);

#endif
