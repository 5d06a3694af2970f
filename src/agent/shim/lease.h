/* SPDX-License-Identifier: Apache-2.0
 * Ends a task when its lease does (agent/common/lease_file.h). No agent takes part, so a dead or frozen one changes
 * nothing.
 *
 * The shim itself may be stopped, or wait for a disk. So a watchdog in its PID namespace, which does nothing else,
 * kills the task a moment later. It sends no SIGCHLD, so waitpid(-1) does not count it among the task's processes. */
#ifndef CONCLAVE_AGENT_SHIM_LEASE_H
#define CONCLAVE_AGENT_SHIM_LEASE_H

#include <stdbool.h>
#include <stdint.h>

struct shim_lease {
    int timer_fd; /* for poll(2): it is readable when shim_lease_holds must be asked again; -1: there is no lease */
    /* private */
    int file_fd, memory_fd;
    uint64_t until_ms;
    bool ended;
};

/* Opens the lease of the current directory, and starts the watchdog. The caller is the init of its PID namespace.
 * `freezer` is the task's freezer group or NULL, and `title` is its argv[0]. Returns 0, or -1 with errno. */
int shim_lease_open(struct shim_lease *lease, const char *freezer, char *title);

/* Whether the task may run. It is true without a lease, and stays false once it has been. */
bool shim_lease_holds(struct shim_lease *lease);

#endif
