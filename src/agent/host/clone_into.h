/* SPDX-License-Identifier: Apache-2.0
 * clone(2) straight into a control group of version 2. The C library's clone cannot do it. A process that is moved
 * there afterwards waits for a grace period of the kernel, which takes 12 ms instead of 0.1. */
#ifndef CONCLAVE_AGENT_HOST_CLONE_INTO_H
#define CONCLAVE_AGENT_HOST_CLONE_INTO_H

#include <stddef.h>
#include <sys/types.h>

struct clone_into {
    int flags; /* as for clone, with the signal at the end; CLONE_PIDFD is needed */
    void *stack;
    size_t stack_bytes;
    int group_fd;       /* the group's directory */
    int (*run)(void *); /* must not return */
    void *arg;
};

/* Returns the child's pid, or -1 with errno. ENOSYS: not on this processor, or forbidden to this process. */
pid_t clone_into(const struct clone_into *c, int *ret_pid_fd);

#endif
