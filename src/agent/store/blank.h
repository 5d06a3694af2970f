/* SPDX-License-Identifier: Apache-2.0
 * A blank is the emptied directory of a container, which the next one takes instead of a new one. For a short task,
 * making and freeing inodes costs more than its command.
 *
 * Only directories and the files of agent and shim stay. A sandbox stays only if its task has left nothing but output
 * in it, and serves only the same batch, because a task could have passed on a descriptor of it.
 * Blanks lie among the directories that are being removed, so removal_again and a restart end them all. */
#ifndef CONCLAVE_AGENT_STORE_BLANK_H
#define CONCLAVE_AGENT_STORE_BLANK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define BLANK_BATCH_MAX 56

struct blank {
    uint64_t number;
    char batch[BLANK_BATCH_MAX]; /* whose sandbox it has; "": it has none */
};

/* Turns the directory of a task that has ended into the blank of this number, which may take long. If it fails, it
 * removes the directory instead; the number is then 0. Errors are those of container_dir_remove. */
int blank_make(int work_fd, const char *path, struct blank *blank, struct err *err);
/* Moves the blank to `path`, with a directory for this task. Returns false if it cannot, as when `path` exists. */
bool blank_take(int work_fd, const struct blank *blank, const char *path, const char *task_id);

#endif
