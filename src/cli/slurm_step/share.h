/* SPDX-License-Identifier: Apache-2.0
 * Runs one member's share of a step, on behalf of one srun. */
#ifndef CONCLAVE_CLI_SLURM_STEP_SHARE_H
#define CONCLAVE_CLI_SLURM_STEP_SHARE_H

#include "cli/slurm_step/link.h"

/* Returns when the tasks have exited or srun has gone. It then has killed all processes that the tasks left behind.
 * The calling process must have no other children, and must block all signals, which `signal_fd` reports. */
void step_share_run(const struct step_job *job, struct step_link *link, const Conclave__Step__Launch *launch,
                    int signal_fd);
/* Writes all bytes, also to a descriptor that does not block. */
bool step_write(int fd, const void *data, size_t len);

#endif
