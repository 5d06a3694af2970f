/* SPDX-License-Identifier: Apache-2.0
 * What squeue, sacct and scontrol can say of a job, in Slurm's forms. */
#ifndef CONCLAVE_CLI_SLURM_COMMANDS_FIELDS_H
#define CONCLAVE_CLI_SLURM_COMMANDS_FIELDS_H

#include "cli/slurm_commands/jobs.h"

enum job_field {
    JOB_ID,
    JOB_ID_RAW,
    JOB_ARRAY_ID,
    JOB_ARRAY_INDEX,
    JOB_NAME,
    JOB_USER,
    JOB_STATE,
    JOB_STATE_SHORT,
    JOB_EXIT_CODE,
    JOB_REASON,
    JOB_NODES_OR_REASON,
    JOB_NODE_LIST,
    JOB_NODES,
    JOB_CPUS,
    JOB_TASKS,
    JOB_MEMORY,
    JOB_GPUS,
    JOB_PEAK_MEMORY,
    JOB_PARTITION,
    JOB_ACCOUNT,
    JOB_QOS,
    JOB_CLUSTER,
    JOB_PRIORITY,
    JOB_RESTARTS,
    JOB_DIRECTORY,
    JOB_SUBMITTED,
    JOB_STARTED,
    JOB_ENDED,
    JOB_ELAPSED,
    JOB_ELAPSED_RAW,
    JOB_TIME_LIMIT,
    JOB_TIME_LIMIT_RAW,
    JOB_TIME_LEFT,
    JOB_UNMEASURED /* Slurm too leaves such a field empty if nothing has measured it */
};

enum field_style { STYLE_SQUEUE, STYLE_SACCT }; /* they write durations, and what is not known, differently */

/* Replaces the text in *ret, and returns it. It has a terminator, and no control character. */
const char *job_field_text(struct job *job, enum job_field field, enum field_style style, struct buf *ret);

#endif
