/* SPDX-License-Identifier: Apache-2.0
 * The newest snapshot file of this master, kept open. It can be read even after somebody has deleted the data
 * directory. Together with the entries in memory it holds the whole state of the cluster. It takes one descriptor. */
#ifndef CONCLAVE_SCHEDULER_NODE_KEPT_SNAPSHOT_H
#define CONCLAVE_SCHEDULER_NODE_KEPT_SNAPSHOT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "consensus/log/archive.h"

struct kept_file {
    int fd; /* -1: none */
    struct archive_row row;
};

struct kept_snapshot {
    struct kept_file file;
    uint64_t looked_ms;
    bool invalid; /* see kept_snapshot_invalidate */
    bool busy;    /* `work` and `found` are another thread's */
    uv_work_t work;
    const char *dir; /* borrowed */
    struct kept_file found;
};

void kept_snapshot_init(struct kept_snapshot *kept, const char *dir);
/* Whether it is time to look: once a second, and not while a file is being opened. */
bool kept_snapshot_looks(struct kept_snapshot *kept, uint64_t now_ms);
/* Opens the newest file on libuv's pool, unless it is open already. `index` is that of the newest snapshot. */
void kept_snapshot_follow(struct kept_snapshot *kept, uv_loop_t *loop, uint64_t index);
/* Returns a descriptor that the caller must close. fd -1: there is no file. */
struct kept_file kept_snapshot_share(const struct kept_snapshot *kept);
/* No search may be under way. */
void kept_snapshot_done(struct kept_snapshot *kept);

/* Makes the next kept_snapshot_follow reopen the file, which a repair may have replaced under the same name. */
void kept_snapshot_invalidate(struct kept_snapshot *kept);

#endif
