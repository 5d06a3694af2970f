/* SPDX-License-Identifier: Apache-2.0
 * Prevents a task from starting on the empty directory that a missing disk leaves behind.
 *
 * A disk is missing if a recorded mount point at or above a host path (common/mount_records.h) is no longer mounted,
 * and the host path contains no files. So is one below the host path, if its mount point still exists and contains no
 * files. System paths and LABEL_SHARED_PATHS are exempt. */
#ifndef CONCLAVE_AGENT_PREPARE_MOUNT_GUARD_H
#define CONCLAVE_AGENT_PREPARE_MOUNT_GUARD_H

#include "agent/prepare/job.h"

/* Returns the mount point of a missing disk at, above or below the host path, or NULL. */
const char *mount_guard_missing(const struct job *job, const char *path);
/* For a start check: returns ERR_NOT_FOUND if the disk of the host path is missing, and remembers the path. */
int mount_guard_check(const struct job *job, const char *path, struct err *err);
/* Whether an operator has accepted the loss of the path's disk, and no task has mounted the path yet. */
bool mount_guard_released(const struct job *job, const char *path);
/* Waits until the mount point is mounted, or an operator accepts its loss. */
int mount_guard_await(const struct job *job, const char *point, bool *ret_accepted, struct err *err);
/* Records the mount point of a host path on a local file system, and those below it. Notes any that has changed. */
void mount_guard_record(const struct job *job, const char *path);

#endif
