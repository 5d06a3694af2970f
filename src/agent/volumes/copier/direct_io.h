/* SPDX-License-Identifier: Apache-2.0
 * Waits for direct writes that tasks have submitted. Neither freezing a task nor syncing its file system does that.
 *
 * Linux has no call for the purpose, but it waits for a file's direct I/O before it remaps extents. So this module
 * requests a remapping that leaves the file as it is. That works on ext4, and on file systems with reflinks. On others,
 * a snapshot may contain any part of the unacknowledged writes, as a disk does after a power failure. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_DIRECT_IO_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_DIRECT_IO_H

#include <stdbool.h>

/* Covers the files that processes in the cgroup, or below it, have open on the file system of `directory_fd`. A frozen
 * process has no synchronous write in progress, so with `frozen` only those that use AIO or io_uring are examined. */
void direct_io_drain(const char *group, int directory_fd, bool frozen);

#endif
