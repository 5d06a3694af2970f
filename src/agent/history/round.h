/* SPDX-License-Identifier: Apache-2.0
 * One round of measurements. The event loop lists what is to be measured, and a worker thread measures it and compares
 * the counters with the previous round. A task is seen only at those moments, so what it uses after the last one counts
 * only for the machine. */
#ifndef CONCLAVE_AGENT_HISTORY_ROUND_H
#define CONCLAVE_AGENT_HISTORY_ROUND_H

#include "agent/history/kernel_counters.h"
#include "agent/history/router_counters.h"
#include "agent/host/task_usage.h"
#include "agent/network/fabric.h"
#include "agent/store/container_dir.h"
#include "agent/task/status.h"
#include "agent/volumes/volumes.h"
#include "wire/arena.h"

struct round_task {
    struct series_key key;
    const char *framework_id;
    bool is_measured;
    uint64_t cpu_ms, memory_kb; /* the first since the previous round */
    /* private */
    char container[CONTAINER_ID_TEXT];
    const char *path;
    struct task_shim shim;
    uint64_t up_ms; /* Each run of a restarted copy counts from 0. */
    bool is_adopted, has_own_network;
    struct reading reading;
    int proxy_fd; /* the shim of a copy of the proxy, or -1 */
    bool has_routers;
    struct router_counters routers;
};

struct round {
    struct round_task *tasks;
    size_t task_count;
    /* private */
    struct arena arena;
    struct series_key *sites;
    size_t site_count;
    struct cgroup_host groups;
    uint64_t mono_ms;
    struct host_meter meter;
    struct reading machine;
};

struct round_sources { /* All pointers are borrowed. */
    const struct task_table *tasks;
    const struct volumes *volumes;
    const struct fabric *fabric;
    const struct cgroup_host *groups;
};

/* Runs on the event loop, and touches no file. Returns NULL without memory. */
struct round *round_new(const struct round_sources *sources);
void round_free(struct round *round);
/* Blocks. Appends a record for the machine, each task and each router with requests. Without `before`, the round only
 * reads the counters from which the next one starts. */
void round_measure(struct round *round, struct round *before, int work_fd, const struct disk_room *disk,
                   uint64_t start_s, struct buf *ret_records);

#endif
