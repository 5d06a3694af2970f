/* SPDX-License-Identifier: Apache-2.0
 * Turns the #SBATCH lines of a script into flags of `conclave batch run`. Pure. */
#ifndef CONCLAVE_CLI_SLURM_JOB_H
#define CONCLAVE_CLI_SLURM_JOB_H

#include "base/buf.h"
#include "base/err.h"

#define SLURM_SCRIPT_MAX 16384 /* bytes; the rest of SPEC_PACKED_MAX is for the wrapper, variables and arguments */

/* What the command sbatch has besides: a script that need be no file, and options that win over its lines. */
struct slurm_submission {
    const char *text;
    const char *options; /* as #SBATCH lines */
};

/* What the command line says, as far as other flags or Slurm's variables depend on it. NULL and 0: nothing. */
struct slurm_given {
    const char *name, *array, *processors, *time;
    uint64_t gang;
    bool lines, memory, resources, after, workdir, image, user, retries, no_requeue;
    const char *export;                        /* the value of that flag */
    bool functions;                            /* the caller exports some that only bash passes on */
    bool unsealed;                             /* the cluster is too old to seal an environment */
    const struct slurm_submission *submission; /* NULL: the command is conclave batch run */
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
