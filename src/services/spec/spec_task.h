/* SPDX-License-Identifier: Apache-2.0
 * The one translation from a specification to a TaskInfo: for the copies of services, the runs of jobs, and the single
 * tasks of conclave run. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_TASK_H
#define CONCLAVE_SERVICES_SPEC_SPEC_TASK_H

#include "mesos/v1/mesos.pb-c.h"
#include "services/spec/spec.h"
#include "wire/arena.h"

struct copy_identity { /* A copy finds these in its environment. */
    const char *service;
    uint64_t version, slot;
    uint64_t due;             /* It counts only if the specification has a schedule. */
    const char *host;         /* the name of its machine */
    uint64_t version_wall_ms; /* It counts only for an app. */
    const char *host_name;    /* of the copy in whose network it runs; NULL: there is none */
    bool spared;              /* The masters decide when it ends for its health, and not its agent. */
};

struct task_recipe {
    const Conclave__Services__Spec *spec;
    const struct policy *policy; /* as spec_read made it */
    const char *name, *task_id, *agent_id;
    const struct resources *taken;
    const char *allocation_role; /* NULL: the resources name none */
    const char *digest;          /* of the build of its image that it must run, or NULL */
    const char *kept_files;      /* the list of configs that lie in volumes (spec_files.h), or NULL */
    const char *image_volumes;   /* that the version has learned, which may be none yet; NULL: it keeps none */
    const char *host_paths;      /* the value of LABEL_HOST_PATHS, or NULL */
    const char *setup_step;      /* the value of LABEL_SETUP_STEP, or NULL */
    bool docker_process;         /* LABEL_DOCKER_PROCESS */
    bool pull;                   /* the agent looks the image's tag up, even if it has a build of it */
    const struct copy_identity
        *copy; /* NULL for a single task, whose grace period is its agent's unless it states one */
};

/* The message lives in the arena and borrows from the recipe. The arena must have space for it. */
Mesos__V1__TaskInfo *spec_task(const struct task_recipe *recipe, struct arena *arena);

#endif
