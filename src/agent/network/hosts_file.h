/* SPDX-License-Identifier: Apache-2.0
 * Brings the names in the /etc/hosts of a running copy up to date. The file is mounted there, so it is changed in
 * place. What the copy has written outside the two marks of agent/common/preparer.h stays. */
#ifndef CONCLAVE_AGENT_NETWORK_HOSTS_FILE_H
#define CONCLAVE_AGENT_NETWORK_HOSTS_FILE_H

#include <stdbool.h>

#include "base/buf.h"

#define HOSTS_BYTES_MAX (8u << 20)

/* Appends the file with `lines` between its marks. Returns false if it lacks them. Pure. */
bool hosts_splice(const struct buf *file, const struct buf *lines, struct buf *ret);
/* `path` is relative to the directory. Returns false if the preparer has not written the file yet. */
bool hosts_file_update(int dir_fd, const char *path, const struct buf *lines);

#endif
