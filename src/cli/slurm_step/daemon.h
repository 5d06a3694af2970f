/* SPDX-License-Identifier: Apache-2.0
 * The step daemon of a member. It forks a handler for each connection. */
#ifndef CONCLAVE_CLI_SLURM_STEP_DAEMON_H
#define CONCLAVE_CLI_SLURM_STEP_DAEMON_H

#include "cli/slurm_step/job.h"

struct step_daemon { /* private */
    const struct step_job *job;
    int listener, key_listener, signal_fd;
    unsigned handlers;
    bool stopping, ended;
};

/* Opens the sockets, so that clients can connect before the daemon runs. */
int step_daemon_open(struct step_daemon *ret, const struct step_job *job, struct err *err);
/* Returns 0 when the job has succeeded, or 143 after SIGTERM once the member's tasks have exited. */
int step_daemon_run(struct step_daemon *d);
void step_daemon_close(const struct step_daemon *d);
/* Whether each name resolves to an address. A loopback address counts only if the job itself runs on one. */
bool step_names_resolve(const struct step_job *job, char *const *names, size_t count);

#endif
