/* SPDX-License-Identifier: Apache-2.0
 * Operations on the agent's own directories for volumes. Every change is on disk when the function returns. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_DIRECTORIES_H
#define CONCLAVE_AGENT_VOLUMES_DISK_DIRECTORIES_H

#include <dirent.h>
#include <stdbool.h>

#include "base/err.h"

/* Follows no link in the last component. Returns -1 with errno. */
int dir_open(int dir_fd, const char *path);
/* Accepts a negative descriptor. */
void dir_close(int fd);
/* Returns NULL with errno. */
DIR *dir_list(int dir_fd, const char *path);
/* Returns false only if the entry certainly does not exist. */
bool dir_has(int dir_fd, const char *path);

int dir_sync(int dir_fd, const char *path, struct err *err);
/* Creates each missing component with mode 0700, because other users must not reach what containers store there. */
int dir_make_all(int dir_fd, const char *path, struct err *err);
/* `step` names the crash point. */
int dir_rename(const char *step, int from_fd, const char *from, int to_fd, const char *to, struct err *err);

#endif
