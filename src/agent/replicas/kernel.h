/* SPDX-License-Identifier: Apache-2.0
 * What the kernel says of DRBD's devices. Nothing here opens a device, so nothing hangs while writes are suspended. */
#ifndef CONCLAVE_AGENT_REPLICAS_KERNEL_H
#define CONCLAVE_AGENT_REPLICAS_KERNEL_H

#include "agent/replicas/resync_rate.h"
#include "agent/replicas/side.h"

/* Returns the text of /proc/drbd, which lasts until the next call: "" without the module, NULL if it cannot be read. */
const char *kernel_status(void);
/* Finds the loop device below the minor whose file has this name, as "loop3". */
bool kernel_loop_find(uint32_t minor, const char *file, char ret[32]);
/* Returns the size of a block device such as "loop3", or 0. */
uint64_t kernel_device_bytes(const char *device);
/* Returns the bytes of the file system of `fd` that sides may take. The rest keeps the agent at work. */
uint64_t kernel_room(int fd, uint64_t reclaimable);
#define SPARED_BYTES (UINT64_C(128) << 20) /* An agent takes no tasks with half of this (task/room.h). */
/* Returns whether loop devices heed the attribute for synchronous writes on the file system of `fd`. Before Linux 6.0,
 * their direct I/O ignored it. */
bool kernel_syncs_loop_writes(int fd);
/* Whether ext4 is mounted from the device, in any namespace, and has recorded an error. It does no I/O. */
bool kernel_file_system_has_errors(const char *device);
/* Whether ext4 is mounted from the minor, is writable and free of errors, and has barriers enabled. It does no I/O. */
bool kernel_file_system_sends_flushes(uint32_t minor);
/* Reads how many requests the minor has completed. */
bool kernel_completed_requests(uint32_t minor, uint64_t *ret);
bool kernel_write_totals(uint32_t minor, struct write_totals *ret);

#endif
