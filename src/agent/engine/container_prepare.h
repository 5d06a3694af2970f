/* SPDX-License-Identifier: Apache-2.0
 * Turns a launch into a container's directory that a shim can run: user, control groups, command and files.
 * It runs in the agent. Pulling, fetching and mounting come later, in the preparer below the shim (preparer.h). */
#ifndef CONCLAVE_AGENT_ENGINE_CONTAINER_PREPARE_H
#define CONCLAVE_AGENT_ENGINE_CONTAINER_PREPARE_H

#include "agent/common/cgroup.h"
#include "agent/common/cgroup_spares.h"
#include "agent/common/cpu_mask.h"
#include "agent/engine/retention.h"
#include "agent/host/container_host.h"
#include "agent/store/identity_dir.h"
#include "agent/task/launch.h"
#include "agent/store/store.h"
#include "agent/task/workload.h"

struct prepare_host { /* borrowed */
    const struct store *store;
    struct retention *retention; /* has blanks for the tasks of batches */
    const struct container_options *options;
    const struct containment *containment;
    const struct cgroup_host *groups; /* where the groups of containers are made */
    struct cgroup_spares *spares;
    const char *endpoint;                   /* HOST:PORT for the tasks' environment */
    const char *executor_sandbox;           /* relative to the work directory; NULL: the task has no executor */
    uint64_t cards;                         /* the cards that were chosen for it (task/gpus.h) */
    struct cpu_mask cpu_mask;               /* the CPUs that were chosen for it (task/cpu_binding.h) */
    uint64_t disk_promised_bytes;           /* what other tasks have requested and not yet written */
    const struct cluster_contact *identity; /* NULL: the task has no identity */
    const char *token;                      /* of that identity, or NULL */
    bool role_pulls;                        /* the image is pulled with credentials of the role */
};

/* Makes the directory `path` (container_dir_path). On failure there is none, and *refusal is the outcome of a
 * WORKLOAD_REFUSED event. ERR_INVALID: the launch is to blame; ERR_IO: the host. */
int container_prepare(const struct prepare_host *host, const char *path, const struct launch *launch,
                      struct workload_outcome *refusal);
/* Makes the same decisions, but writes nothing, and returns the preparer's order even for a task that needs none.
 * ERR_INCOMPATIBLE means that this host would refuse the launch. */
int container_prepare_preview(const struct prepare_host *host, const struct launch *launch, struct buf *ret,
                              struct err *err);

#endif
