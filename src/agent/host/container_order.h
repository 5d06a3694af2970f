/* SPDX-License-Identifier: Apache-2.0
 * Writes the order for a container's preparer (preparer.h), and puts the OCI runtime in front of an image's commands.
 * It takes a CommandInfo and a ContainerInfo, whether they are a task's or an executor's. */
#ifndef CONCLAVE_AGENT_HOST_CONTAINER_ORDER_H
#define CONCLAVE_AGENT_HOST_CONTAINER_ORDER_H

#include "agent/host/container_host.h"
#include "agent/common/spec.h"
#include "conclave/link.pb-c.h"
#include "wire/arena.h"

struct container_order { /* all borrowed; paths are absolute */
    const struct container_options *options;
    const struct containment *containment;
    const Mesos__V1__CommandInfo *command;
    const Mesos__V1__ContainerInfo *container;
    const char *container_id, *work, *directory;
    const char *role;           /* Named volumes belong to a role. */
    const char *runtime;        /* the program of crun or runc; NULL: there is no image */
    const char *parent_sandbox; /* relative to `work`; NULL: the task is in no group */
    Conclave__Link__VolumeUse *const *volumes;
    size_t volume_n;
    Conclave__Services__Storage *const *storage;
    size_t storage_n;
    bool any_host_path, root_right;
    bool confined, storage_guarded;
    uint64_t cards;                                   /* task/gpus.h */
    const char *image_scope;                          /* whose credentials the pull uses; NULL: the agent's */
    const char *image_digest;                         /* NULL: any build will do */
    const char *saved_image;                          /* as in the Launch; may be NULL */
    const Conclave__Networks__Attachment *attachment; /* NULL: it is on no network of a stack */
    uint64_t disk_bytes;                              /* 0: the task asked for none */
    uint64_t disk_promised_bytes;                     /* to other tasks */
    const char *image_check, *image_volumes;          /* as struct task_labels has them */
    const char *shared_paths;                         /* LABEL_SHARED_PATHS, or NULL */
    bool guards_mounts;
    const char *unmade_paths;       /* LABEL_HOST_PATHS, or NULL */
    const char *subpaths;           /* LABEL_SUBPATHS, or NULL */
    const char *proxy_directory;    /* to mount for the proxy, or NULL */
    const char *identity_directory; /* to mount in an image, or NULL */
    bool docker_process;            /* LABEL_DOCKER_PROCESS */
};

/* Appends the order's file to `ret`. With an image the commands of `spec` become those of the runtime. */
int container_order_make(const struct container_order *order, struct spec *spec, struct arena *arena, struct buf *ret,
                         struct err *err);

#endif
