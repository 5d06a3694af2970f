/* SPDX-License-Identifier: Apache-2.0
 * What LABEL_HOST_PATHS (wire/task_labels.h) asks of the preparer: it makes missing directories of the host, and says
 * which of the mounted paths are not this machine's own files. */
#ifndef CONCLAVE_AGENT_PREPARE_HOST_MOUNTS_H
#define CONCLAVE_AGENT_PREPARE_HOST_MOUNTS_H

#include "agent/prepare/job.h"

/* Waits until no host path of the task is on a missing disk (mount_guard.h), except for read-only mounts that can do
 * without it. If an operator accepts the loss of the disk, the directories that were on it are created. */
int host_mounts_await(struct job *job, struct err *err);
/* Like host_path_open, but it first makes a missing directory if the task asks for that and may mount it. */
int host_mount_open(const struct job *job, const char *path, struct err *err);
/* Returns an error if host_mounts_await would wait. */
int host_mounts_check_disks(struct job *job, struct err *err);
/* Returns the error that host_mount_open is certain to return after host_mounts_await, or 0. It creates nothing. */
int host_mount_check(const struct job *job, const char *path, struct err *err);
/* Records the mount points, and leaves PREPARER_HOST_PATHS for the agent, if the task has the label. */
int host_mounts_report(const struct job *job, struct err *err);

#endif
