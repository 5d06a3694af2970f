/* SPDX-License-Identifier: Apache-2.0
 * Measures what the processes of a task use. They are the descendants of its shim, so no control group is needed.
 * It only reads files of the kernel, and any thread may call it. */
#ifndef CONCLAVE_AGENT_HOST_TASK_USAGE_H
#define CONCLAVE_AGENT_HOST_TASK_USAGE_H

#include "agent/common/cgroup.h"
#include "agent/host/process_list.h"

struct task_usage {
    uint32_t processes, threads;
    double user_s, system_s; /* also of processes that have ended */
    uint64_t rss_bytes;      /* anonymous memory of its control group; without one, the sum over its processes */
    uint64_t held_bytes;     /* the same with shared memory and tmpfs, which the kernel cannot drop either */
    uint64_t total_bytes;    /* of its control group, with the page cache; 0: it has none */
    uint64_t read_bytes, written_bytes; /* from and to storage; only with `counts_io` */
};

struct task_shim {
    pid_t pid;
    uint64_t user_before, system_before; /* ticks that went into the preparation, and are not the task's */
    bool counts_io;
};

/* False: the shim has ended. */
bool task_usage_measure(struct process_list *list, const struct task_shim *shim, const struct cgroup_host *groups,
                        const char *container_id, struct task_usage *ret);
/* Returns for how long the task's CPU quota has been exhausted, in whole periods of the quota. */
uint64_t task_usage_throttled_ms(const struct cgroup_host *groups, const char *container_id);

#endif
