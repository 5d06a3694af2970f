/* SPDX-License-Identifier: Apache-2.0
 * The command line of srun within a job on several machines. It accepts the same options as srun.sh. */
#ifndef CONCLAVE_CLI_SLURM_STEP_REQUEST_H
#define CONCLAVE_CLI_SLURM_STEP_REQUEST_H

#include "cli/slurm_step/job.h"

#define SRUN_EXIT_USAGE 255

struct step_request {
    char **argv;
    unsigned tasks, nodes, tasks_per_node, cpus_per_task, gpus_per_task; /* 0: not given */
    unsigned relative;
    uint64_t minutes;
    const char *nodelist, *exclude, *directory, *export, *name;
    const char *input, *output, *error;
    bool cyclic, label, unbuffered, append, kill_on_bad_exit, preserve_env, quiet;
    bool exclusive, overlap;
};

/* Returns false with the exit status of srun, after it has printed an error or the help. */
bool step_request_read(struct step_request *ret, const struct step_job *job, int argc, char **argv, int *ret_exit);

#endif
