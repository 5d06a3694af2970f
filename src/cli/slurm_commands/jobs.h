/* SPDX-License-Identifier: Apache-2.0
 * Batches as Slurm's jobs. A batch of one task, or a gang, is one job. In any other each task is a job, with an id
 * such as 17_4. The tasks that have not started are one row together, as in 17_[4-99]. */
#ifndef CONCLAVE_CLI_SLURM_COMMANDS_JOBS_H
#define CONCLAVE_CLI_SLURM_COMMANDS_JOBS_H

#include "cli/batch/client.h"

#define JOB_ID_FACTOR 10000000 /* a task's own number is its batch's times this, plus its index: wrapper.sh */
#define JOB_AGE_S     300      /* for so long squeue knows a job that has ended, as by Slurm's MinJobAge */

#define JOB_NO_ACCOUNT  "(null)"
#define JOB_DEFAULT_QOS "normal"

enum job_state {
    JOB_PENDING,
    JOB_RUNNING,
    JOB_COMPLETING,
    JOB_COMPLETED,
    JOB_FAILED,
    JOB_CANCELLED,
    JOB_TIMEOUT,
    JOB_OUT_OF_MEMORY,
    JOB_NODE_FAIL,
    JOB_PREEMPTED,
    JOB_STATES
};
#define JOBS_ACTIVE (1u << JOB_PENDING | 1u << JOB_RUNNING | 1u << JOB_COMPLETING)

struct job {
    const Batch *batch; /* in brief */
    enum job_state state;
    const char *indices;   /* "4", or "[4-99]"; NULL: it is the whole batch */
    const BatchTask *task; /* the first of these, or the one that speaks for a whole batch; NULL: none has started */
    struct job_walk *walk; /* private */
};

struct job_query {
    const char *ids, *names, *users, *partitions, *accounts, *qos; /* lists with commas; NULL: any */
    uint32_t states;                                               /* bits */
    uint64_t since_wall_ms, until_wall_ms;                         /* it was there at some time between; 0: no bound */
    bool expands;                                                  /* each task that waits has a row of its own */
    bool exact_labels;                                             /* partition, account and QOS must be as displayed */
    unsigned unknown;                                              /* is set: how many of the ids name no batch */
};

struct job_id {
    uint64_t batch;
    const char *indices; /* in the arena; NULL: all */
};

const char *job_state_name(enum job_state state, bool in_short);
/* Reads a list of names such as "PD,running", or "all". Returns 0, or 1 after an error. */
int job_states_read(const char *list, uint32_t *ret);
/* Takes the next id off a list with commas or spaces. False: the list has ended if *rest is "", and is wrong if not. */
bool job_id_next(const char **rest, struct arena *arena, struct job_id *ret);
bool batch_is_array(const Batch *batch);

/* Calls `each` for the jobs, from the oldest, until it returns anything but 0. Returns that, or 1 after an error. */
int jobs_each(struct batch_client *c, struct job_query *query, int (*each)(struct job *job, void *ctx), void *ctx);

/* These ask the masters at their first use. A failure gives the batch in brief, or NULL, and ends jobs_each. */
const Batch *job_details(struct job *job);
const char *job_variable(struct job *job, const char *name);
/* Its exit status as sbatch --wait has it: 0 only if it has completed. */
int job_shell_status(const struct job *job);
/* Appends the host names of a multi-node job that has started. Returns false for any other job. */
bool job_machines_append(struct job *job, struct buf *ret);

#endif
