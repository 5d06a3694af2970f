/* SPDX-License-Identifier: Apache-2.0
 * The file in a container's directory by which the agent tells the shim until when the task may run.
 *
 * It has that time of clock_boot_ms as a u64, and then its complement. The agent overwrites it in place, which a full
 * disk does not prevent, and the complement shows a reader that it has met a write. It is never synced, because no shim
 * outlives its host's boot. */
#ifndef CONCLAVE_AGENT_COMMON_LEASE_FILE_H
#define CONCLAVE_AGENT_COMMON_LEASE_FILE_H

#include <stdint.h>

#define LEASE_FILE "lease"

/* Returns 0 or errno. */
int lease_file_write(int fd, uint64_t until_ms);
/* Returns 0 if the file cannot be read, or has no whole time. */
uint64_t lease_file_read(int fd);

#endif
