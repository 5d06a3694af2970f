/* SPDX-License-Identifier: Apache-2.0
 * The shim's child between fork and exec. It waits until it is in its control group and marked as started. Then it sets
 * up session, sandbox, files, limits and user, and turns into the command. The command of a health check is started
 * in the same way (check.h). */
#ifndef CONCLAVE_AGENT_SHIM_CHILD_H
#define CONCLAVE_AGENT_SHIM_CHILD_H

#include "agent/common/spec.h"

struct shim_files {
    int volumes_fd;  /* PREPARER_FD_VOLUMES; -1: the container has no named volumes */
    int secrets_fd;  /* SHIM_FD_SECRETS; -1: the task has none */
    int go_fd;       /* a socket; one byte: go on; end of file: the shim gave up */
    int status_fd;   /* takes the reason of a failure; exec closes it */
    int tmp_fd;      /* the host's /tmp, -1 where the task sees it anyway */
    int var_tmp_fd;  /* its /var/tmp */
    int terminal_fd; /* the slave side, if a plain command has a terminal */
    int stdio[3];    /* the pipes of an attached command without a terminal */
};

/* Runs the command. The working directory is the container's. */
_Noreturn void shim_child_run(const struct spec *spec, const struct shim_files *files);
/* Runs the health check of a task whose command runs. Whatever it prints, also why it could not be run, goes to
 * `output_fd`. */
_Noreturn void shim_child_check(const struct spec *spec, const struct spec_command *check, int output_fd);
/* Runs the command of a nested container after one byte from `socket_fd`, which also takes the reason of a failure. */
_Noreturn void shim_child_nested(const struct spec *spec, const struct spec_command *command, const int stdio[3],
                                 int socket_fd);

#endif
