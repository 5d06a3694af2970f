/* SPDX-License-Identifier: Apache-2.0
 * Control groups of tasks. The agent finds out once what this host permits (cgroup_host_find) and logs it. The shim
 * makes, uses and removes the group of its task. Groups limit and count; they do not say which processes belong to a
 * task (containment.h). Each controller is used by itself, and tasks run without the limits of one that is missing. A
 * limit that a controller refuses fails the launch.
 *
 *   v1: one directory each under memory, cpu and pids, where mounted and writable; see also freezer.h
 *   v2: one directory under the unified mount, with memory.events
 *
 * Memory has a hard limit for all tasks together, and usually one for each: its mem, but at least 32 MB. Swap counts
 * towards them in v1, and is turned off in v2.
 * CPU is a weight, with a quota only if the task's `limits` ask for one. The limit of pids stops fork
 * bombs: one task may have a quarter of the host's process numbers, and all tasks three quarters. */
#ifndef CONCLAVE_AGENT_COMMON_CGROUP_H
#define CONCLAVE_AGENT_COMMON_CGROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/common/spec.h"

#define CGROUP_PATH_MAX 512

enum cgroup_controller { CGROUP_MEMORY, CGROUP_CPU, CGROUP_PIDS, CGROUP_CONTROLLERS };
extern const char *const cgroup_controller_names[CGROUP_CONTROLLERS];

enum cgroup_use {
    CGROUP_WITHHELD, /* The host has the controller, but this process may not hand it out. */
    CGROUP_ABSENT,   /* The kernel lacks it, or it is not mounted. */
    CGROUP_USED
};

/* What the host permits: the directories under which a task's own are made. */
struct cgroup_host {
    unsigned version; /* 0: nothing */
    size_t n;
    struct {
        char controller[16]; /* "" for v2 */
        char dir[CGROUP_PATH_MAX];
        int held; /* cgroup_base.h */
    } base[SPEC_CGROUPS_MAX];
    enum cgroup_use use[CGROUP_CONTROLLERS];
    uint64_t pids;    /* processes and threads that one task may have */
    char notice[256]; /* what is missing and what follows from it; "" when all is there */
};

/* Looks at `root` ("/sys/fs/cgroup") and at the text of /proc/self/cgroup, and makes the agent's own parent directory
 * `name` in each. On v2 an agent that is alone in its group moves to a leaf, because an occupied group hands out
 * no controllers. */
void cgroup_host_find(const char *root, const char *self, const char *name, struct cgroup_host *ret);

/* Limits the memory of all tasks together. It is lowered only as far as what they hold permits, so that it kills none
 * of them: repeat the call. Returns 0, also without the controller, or an error of the kernel. */
int cgroup_host_bound(const struct cgroup_host *h, uint64_t bytes, struct err *err);

/* Removes the agent's own parent directories, where no task is left in them, and releases them. */
void cgroup_host_leave(struct cgroup_host *h);
/* Releases the directories without removing them. The caller holds other ones instead. */
void cgroup_host_release(struct cgroup_host *h);

/* Finds the path of the line "N:LIST:PATH" in the text of /proc/self/cgroup whose LIST names `controller` ("" for v2).
 * The root's path is "". */
bool cgroup_self_path(const char *self, const char *controller, char *ret, size_t size);

struct cgroup { /* of one task, in the shim; the fields are private */
    const struct cgroup_ops *ops;
    unsigned version;
    size_t n;
    struct cgroup_part {
        char controller[16];
        char dir[CGROUP_PATH_MAX];
        int fd; /* of `dir`, from cgroup_open until its removal; otherwise AT_FDCWD */
    } part[SPEC_CGROUPS_MAX];
    bool promised[CGROUP_CONTROLLERS]; /* The agent has found this controller, so its limits must be set. */
    int watch_fd;                      /* cgroup_oom_watch */
    int outer_watch_fd;                /* fires when a cgroup above all tasks runs out of memory */
    bool watch_fired;
    uint64_t all_ran_out; /* how often all tasks together had met their limit before this one began */
};

/* Whether the kernel has killed a process of the task for memory, and whose memory it was. */
enum cgroup_oom {
    CGROUP_OOM_NONE,
    CGROUP_OOM_LIMIT, /* The task has met its own limit. */
    CGROUP_OOM_AGENT, /* All tasks together have met theirs. */
    CGROUP_OOM_HOST   /* The host has run out, or a group above the task's. */
};

/* v1, v2 and none behind one face. */
struct cgroup_ops {
    const char *name;
    /* As fork(2). The child is in the group when the parent returns, so it must wait for the parent's go-ahead. If a
     * group refuses the child, the call fails and no child is left. The caller must be single-threaded. */
    pid_t (*fork)(const struct cgroup *c);
    enum cgroup_oom (*oom)(struct cgroup *c);
    void (*remove)(struct cgroup *c); /* with the groups that the task made below */
};

/* As fork(2) with further flags of clone(2). The child enters the group itself, which spares the caller the kernel's
 * grace period for moving another process. In the child, *ret_errno says whether that has failed. */
pid_t cgroup_clone(const struct cgroup *c, unsigned flags, int *ret_errno);

/* Version 1 kills only one process for memory. Returns a descriptor that becomes readable just before that, so that the
 * caller can end the rest. Returns -1 elsewhere: version 2 kills the whole group by itself. */
int cgroup_oom_watch(struct cgroup *c);
/* Reads that descriptor, and waits a moment for the kill. Returns false if it has hit no process of this group. */
bool cgroup_oom_take(struct cgroup *c);

/* Returns the most bytes that the task has used at a time, or 0 if the host does not say. */
uint64_t cgroup_memory_peak(const struct cgroup *c);

/* Returns the limit of all tasks together, which is huge if none is set; or 0 without the controller. */
uint64_t cgroup_memory_of_all(const struct cgroup *c);
/* Tells whether the task holds more than that of memory which the kernel cannot drop. */
bool cgroup_memory_exceeds(const struct cgroup *c, uint64_t bytes);
/* Calls `each` for every process that the memory controller counts as the task's. */
void cgroup_memory_members(const struct cgroup *c, void (*each)(pid_t pid, void *ctx), void *ctx);

/* Returns whether a limit of processes has refused the task a fork. */
bool cgroup_forks_refused(const struct cgroup *c);

/* Removes the task's groups, or keeps them as spares (cgroup_spares.h). The task must have met none of its limits,
 * because those counters cannot be reset. */
void cgroup_retire(struct cgroup *c, const struct spec *spec);

/* Removes the parent group if it is unused (cgroup_base.h). The shim calls it after removing the task's group. */
void cgroup_leave(const struct spec *spec);

/* Removes one group with those below: a task may have made some, as a container runtime does. Waits a second at most
 * for processes that are dying. */
void cgroup_dir_remove(const char *dir);

/* Makes the directories named in `spec` and sets the limits. Returns 0 or -errno, and then the caller removes
 * `c`. -EINVAL and -ERANGE mean that the kernel has refused the value of a limit. */
int cgroup_open(struct cgroup *c, const struct spec *spec, struct err *err);
/* The same directories as far as they are there, and nothing is made or set. */
void cgroup_find(struct cgroup *c, const struct spec *spec);
/* Sets the limits of `spec` in those of its directories that exist. Returns 0 or -errno. */
int cgroup_resize(const struct spec *spec, struct err *err);
/* Kills what is left in the groups of a task whose shim was no init and has died. */
void cgroup_kill(const struct cgroup *c);

#endif
