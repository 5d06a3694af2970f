/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/host finds out what this host permits, such as namespaces, control groups and container runtimes.
 * It also starts a shim in those bounds (spawn.h), and finds shims that the work directory does not know (strays.h).
 *
 * Each container gets its own PID, mount and IPC namespaces, with the shim as init, to keep its processes together. No
 * file of the kernel says whether a host permits them, so the agent tries the same steps once when it starts. */
#ifndef CONCLAVE_AGENT_HOST_CONTAINMENT_H
#define CONCLAVE_AGENT_HOST_CONTAINMENT_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

struct gpu_list;

struct containment {
    bool namespaces;     /* false: none of those below; the shim then finds the task's processes by their parents */
    bool user_namespace; /* the agent is not root, and has its rights in a user namespace only */
    bool own_proc;       /* the task's /proc shows the task's processes alone */
    bool tmp, var_tmp;   /* these directories are the task's own, kept in its sandbox */
    bool shm;            /* so is /dev/shm, which goes with the task */
    const struct gpu_list
        *cards; /* the cards, of which a task can open only its own; borrowed; NULL: none are given out */
    char resolv_conf[PATH_MAX]; /* the file that covers the host's resolv.conf; "": none */
    char notice[256];           /* what the host refused; "" when nothing is missing */
};

/* Tries from the strongest to the weakest. `work` is the real path of the work directory. If it lies below /tmp or
 * /dev/shm, that directory stays shared, because tasks must still find their sandboxes. */
void containment_find(bool shared_tmp, const char *work, struct containment *ret);
/* Has tasks see meta/resolv.conf of the work directory as /etc/resolv.conf, if the host permits that. */
int containment_resolv_conf(struct containment *c, const char *work, struct err *err);

/* "full", "user namespace", "no own /proc", "user namespace, no own /proc" or "none". */
const char *containment_name(const struct containment *c);

/* Whether this shim is the init of a namespace of its own, so that its end ends everything of its task. */
bool containment_is_init(pid_t shim);
/* Translates the command's pid `inner` from the shim's namespace to the host's. Returns 0 if unknown or ended. */
pid_t containment_command_pid(pid_t shim, pid_t inner);

#endif
