/* SPDX-License-Identifier: Apache-2.0
 * A container that the leader wants started: a Launch message of proto/conclave/link.proto, checked and unpacked once.
 * Whoever has a launch owns it, and hands it on or frees it. Pure. */
#ifndef CONCLAVE_AGENT_TASK_LAUNCH_H
#define CONCLAVE_AGENT_TASK_LAUNCH_H

#include "agent/task/launch_key.h"
#include "base/err.h"
#include "conclave/link.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/executor_info.h"
#include "wire/resources.h"

struct launch_task {
    struct launch_key key;                     /* its strings are the launch's */
    const Mesos__V1__TaskInfo *info;           /* NULL only in a launch with a fault */
    const Mesos__V1__ExecutorInfo *executor;   /* set if this is an executor; `info` is then made from it */
    const char *role;                          /* that the master allocated it to; NULL: plan_role */
    Conclave__Link__VolumeUse *const *volumes; /* those of its named volumes that the cluster keeps */
    size_t volume_n;
    Conclave__Services__Storage *const *storage; /* those that lie on shared storage */
    size_t storage_n;
    const uint32_t *routed_ports, *exposed_ports;
    size_t routed_port_n, exposed_port_n;
    bool reports_unopened;
    const Conclave__Networks__Attachment *attachment; /* NULL: it is on no network of a stack */
    const char *framework_user;
    bool all_networks; /* It may reach the networks of every role. */
    bool trusted;      /* Its owner has the `host` permission, or may run tasks as root. */
    bool copy;         /* of a service or job */
    bool batch;        /* it has LABEL_BATCH, and no executor */
    bool knows_gone;   /* whoever gets its updates understands TASK_GONE */
    uint64_t drain_ms; /* of a copy: how long its clients need to notice that it has left discovery */
    uint64_t lease_ms; /* 0: it needs no lease */
    struct task_group group;
    struct resources resources;
};

struct launch {
    const uint8_t *message; /* as it came, for the container's directory */
    size_t message_len;
    const Conclave__Link__Launch *order; /* that message, unpacked */
    const Conclave__Link__Fence *fence;
    const char *role;
    bool host_right;
    const char *user;           /* FrameworkInfo.user */
    struct resources resources; /* what the container may use */
    struct launch_task *tasks;
    size_t task_n;    /* It is 1 unless `fault` is set. Each task of a group has its own launch. */
    struct err fault; /* why this agent cannot run the container, for its tasks' status; code 0: nothing */
    struct arena arena;
};

/* ERR_PARSE, ERR_INVALID, ERR_LIMIT or ERR_NOMEM: the message is unusable, so there is no task to report on. An error
 * inside a task sets `fault` instead. */
int launch_read(const uint8_t *message, size_t len, struct launch **ret, struct err *err);
void launch_free(struct launch *launch);

#endif
