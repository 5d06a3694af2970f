/* SPDX-License-Identifier: Apache-2.0
 * From a TaskInfo to what the shim shall run: command, environment, files, limits. What this
 * agent cannot run is refused here, with the state and the reason that the framework will see. Pure. */
#ifndef CONCLAVE_AGENT_TASK_PLAN_H
#define CONCLAVE_AGENT_TASK_PLAN_H

#include "agent/task/gpus.h"
#include "agent/task/launch_key.h"
#include "agent/common/spec.h"
#include "agent/task/workload.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"
#include "wire/container_request.h"
#include "wire/resources.h"

struct plan_identity {     /* see wire/secrets/job_identity.h */
    const char *directory; /* absolute; NULL: the task has no identity */
    const char *masters;
    bool has_token;
};

struct plan_host {    /* facts of the agent; borrowed */
    const char *role; /* of the launch; NULL: plan_role */
    const char *agent_id;
    const char *endpoint; /* HOST:PORT of its HTTP server */
    const char *sandbox;  /* absolute path of the task's sandbox */
    const char *container_id;
    const char *user; /* who runs the task, or NULL if the name is not known */
    bool switch_user; /* the agent is root and the task's user is another */
    bool leased;      /* the task runs under a lease, and gets CONCLAVE_FENCE */
    uint32_t uid, gid;
    const uint32_t *groups;
    size_t group_n;
    unsigned cgroup_version;
    const char *const *cgroups; /* as in struct spec */
    size_t cgroup_n;
    const struct gpu_variables *cards; /* NULL: the agent gives out no cards */
    uint64_t pids;                     /* as many processes and threads may it have */
    struct plan_identity identity;
    const char *token; /* of a custom executor; NULL for anything else */
};

/* The user who shall run it: CommandInfo.user, else the framework's. Never NULL; "" when neither names one. */
const char *plan_user(const Mesos__V1__TaskInfo *task, const char *framework_user);

/* Fills *ret, which the caller has zeroed; its strings are in the arena or borrowed from `task` and `host`.
 * ERR_INVALID: *refusal is the outcome of a WORKLOAD_REFUSED event. */
int plan_make(const Mesos__V1__TaskInfo *task, const struct launch_key *key, const struct resources *resources,
              const struct plan_host *host, struct arena *arena, struct spec *ret, struct workload_outcome *refusal);

/* Tells whether the container needs the preparer. With an image, plan_make leaves the command to container_order.h. */
bool plan_prepares(const Mesos__V1__CommandInfo *command, const struct container_request *r);

#define MEM_MIN_MB 32 /* A memory limit is never lower, because a shell and its tools need this much. */

/* Milliseconds of TaskInfo.kill_policy, UINT64_MAX if it names none; of max_completion_time, 0 if none. */
uint64_t plan_grace_ms(const Mesos__V1__TaskInfo *task);
uint64_t plan_completion_ms(const Mesos__V1__TaskInfo *task);
/* What each of stdout and stderr keeps: 50 MB, or a quarter of the disk that the task asked for if that is less.
 * `disk_bytes` 0: it asked for none. */
uint64_t plan_output_bytes(uint64_t disk_bytes);
uint64_t plan_cpu_shares(uint64_t cpu_milli);
/* "role" of the task's resources: their allocation role, else "*". */
const char *plan_role(const Mesos__V1__TaskInfo *task);

/* Plans command, variables and terminal of a nested container. All else is its task's. `container` may be NULL. */
int plan_nested(const Mesos__V1__CommandInfo *command, const Mesos__V1__ContainerInfo *container, struct arena *arena,
                struct spec *ret, struct workload_outcome *refusal);

#endif
