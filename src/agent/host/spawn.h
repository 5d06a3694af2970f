/* SPDX-License-Identifier: Apache-2.0
 * Starts a shim: the init of a PID, mount and IPC namespace of its own, where the host permits them (containment.h).
 *
 * The child shares the agent's memory until it turns into the shim, as posix_spawn's does, so the cost does not grow
 * with the agent. It makes the mounts first, because in a user namespace exec drops the right to mount. */
#ifndef CONCLAVE_AGENT_HOST_SPAWN_H
#define CONCLAVE_AGENT_HOST_SPAWN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/host/containment.h"
#include "base/err.h"

#define SPAWN_GROUPS_MAX 16
#define SPAWN_FD_MIN     16 /* descriptors passed in must be at least this; lower ones are the shim's */

struct spawn_groups { /* control groups, at most one a hierarchy; in the others the child stays in its parent's */
    bool has_v2;
    int v2;                   /* directory of the one of version 2 */
    int v1[SPAWN_GROUPS_MAX]; /* open cgroup.procs files */
    size_t v1_n;
};

struct spawn {                             /* all borrowed; paths are absolute */
    const char *work;                      /* the work directory, which is hidden from the task */
    const char *directory;                 /* of the launch, in the work directory: the shim's working directory */
    const char *sandbox;                   /* the same directory or one in it: what the task sees of them */
    const char *tmp;                       /* becomes the task's /tmp and /var/tmp */
    bool has_identity;                     /* the task also sees that directory (agent/store/identity_dir.h) */
    const char *resolv_conf;               /* covers the host's; NULL: as `containment` says */
    char *mark, *network_mark;             /* its two variables (strays.h); NULL: none */
    bool replaceable;                      /* it also gets STRAY_REPLACEABLE */
    int program_fd;                        /* the shim's program */
    int preparer_fd;                       /* the preparer's program; 0: the container needs no preparation */
    bool volumes;                          /* the container has named volumes */
    uint64_t cards;                        /* the cards that stay open to it (task/gpus.h) */
    int secrets_fd;                        /* becomes SHIM_FD_SECRETS; 0: the task has none */
    int notice_fd;                         /* becomes SHIM_FD_NOTICE */
    int network_fd;                        /* pidfd of the process whose network the shim joins; 0: none */
    const struct spawn_groups *groups;     /* that the shim is to live in; NULL: the agent's */
    const struct containment *containment; /* what this host permits */
};

/* On success the shim's program runs, under *ret_pid for this process; *ret_pid_fd is its descriptor. On failure
 * nothing runs, and the error names the step. Only one thread may call it. */
int spawn_shim(const struct spawn *spawn, pid_t *ret_pid, int *ret_pid_fd, struct err *err);

/* Returns a new sealed file in memory with these bytes, for `secrets_fd`. Returns -1 with errno on failure. */
int spawn_secrets_open(const void *bytes, size_t size);

/* Moves the calling process into the groups. It is safe between fork and exec. Returns 0, or -1 with errno. */
int spawn_groups_enter(const struct spawn_groups *groups);

/* Takes the same steps in a child that runs no program; `directory`, in `work`, stands for its sandbox. */
int spawn_probe(const struct containment *c, const char *work, const char *directory, struct err *err);

#endif
