/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/prepare has two programs. The preparer sets up a container's image, volumes and network before
 * its command starts, and runs the fetcher for its URIs. agent/common/preparer.h is their contract with agent and shim.
 *
 * What the preparer and the fetcher know of their container. Both are short-lived and leave memory to their exit. */
#ifndef CONCLAVE_AGENT_PREPARE_JOB_H
#define CONCLAVE_AGENT_PREPARE_JOB_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/common/image_user.h"
#include "base/err.h"
#include "conclave/prepare.pb-c.h"
#include "conclave/secrets.pb-c.h"
#include "wire/container_request.h"

#define ROOM_ATTEMPTS_MAX 32 /* of an operation that runs out of disk space */
#define MEGABYTE          1048576.0

struct job {
    const Conclave__Prepare__Order *order;
    const Conclave__Secrets__Parcel *secrets; /* NULL: the task has no secrets, or this is the fetcher */
    struct container_request request;
    struct job_user user;  /* who runs the task */
    int dir_fd;            /* the container's directory */
    const char *image_key; /* identifies the build of its image; NULL: it has none */
    const char *step;      /* what is being done, as in "pull the image X"; a failure is told with it */
    bool optional;         /* no task depends on the work, so a lack of disk space raises no alarm */
};

/* Reads the order in the working directory, and takes the tools' environment from it. */
int job_open(struct job *ret, struct err *err);
/* Prints the reason of a failure for the parent, and exits. */
_Noreturn void job_exit(const struct job *job, int rc, const struct err *err);
/* The same for a failure with a specific exit status. */
_Noreturn void job_fail(const struct job *job, int status, const struct err *err);
/* Whether the task is a one-off command, such as `compose run`. */
bool job_is_one_off(const struct job *job);
/* Says what takes time now. The agent passes it on as TASK_STARTING. */
void job_progress(const struct job *job, const char *text);
/* Waits until `bytes` are free on that disk. After a failure, job_room_made allows no further attempt. */
int job_space_require(const struct job *job, int disk_fd, uint64_t bytes, struct err *err);
/* Waits until the task's disk request is backed by free space, if deleting caches can achieve that. */
void job_disk_provide(const struct job *job);
/* Returns whether the error is for lack of room on that disk, and another attempt may find some. */
bool job_room_made(const struct job *job, int disk_fd, const struct err *err);

/* Returns the formatted text in new memory. It ends the process if there is none. */
char *text_of(const char *fmt, ...) __attribute__((format(printf, 1, 2), returns_nonnull));

#endif
