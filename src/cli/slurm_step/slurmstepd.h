/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/slurm_step runs the steps of a Slurm job that spans machines (docs/reference/SBATCH.md).
 *
 * Such a job is a gang with one member for each node. The first member runs the script, and every member runs a step
 * daemon on its gang port. srun connects to the daemons directly, as in Slurm, so steps do not depend on a leader. A
 * task is a descendant of its member's daemon, and therefore has the member's cgroup, namespaces and user.
 *
 *   slurmstepd.c  the commands that cli/slurm/span.sh calls
 *   job.c         the members and the key of the job
 *   link.c        authenticated connections, and the frames of step.proto
 *   daemon.c      accepts connections, and forks a handler for each
 *   share.c       a handler that runs its member's share of a step; task_start.c starts each task
 *   request.c     the command line of srun
 *   layout.c      assigns tasks to nodes; claims.c records the CPUs that steps use
 *   launch.c      describes a node's share: its variables and files
 *   srun.c        forwards input, output, signals and exit statuses */
#ifndef CONCLAVE_CLI_SLURM_STEP_SLURMSTEPD_H
#define CONCLAVE_CLI_SLURM_STEP_SLURMSTEPD_H

#include <stdbool.h>

/* Whether the program was started through the link that a job creates in its own directory. */
bool slurmstepd_is(const char *path);
int slurmstepd_main(int argc, char **argv);

#endif
