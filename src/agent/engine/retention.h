/* SPDX-License-Identifier: Apache-2.0
 * The directories of ended containers: kept for people to read, bounded by number and age, removed off the loop. What
 * could not be removed is tried again, ever less often. The first attempt also removes what a crashed agent left. */
#ifndef CONCLAVE_AGENT_ENGINE_RETENTION_H
#define CONCLAVE_AGENT_ENGINE_RETENTION_H

#include <uv.h>

#include "agent/store/blank.h"
#include "agent/task/room.h"
#include "agent/store/task_table.h"

struct retention; /* opaque */

struct retention_options {
    uv_loop_t *loop;
    int work_fd;
    struct task_table *tasks; /* borrowed; it has the list of kept directories */
    size_t kept_max;
    uint64_t kept_age_ms;
    /* Some were removed, or could not be: see retention_stays, and sweep again. */
    void (*on_removed)(void *ctx);
    void *ctx;
};

struct retention *retention_new(const struct retention_options *options); /* NULL without memory */
/* Lets the current batch finish and starts no other. Then run the loop until idle and call retention_free. */
void retention_close(struct retention *r);
void retention_free(struct retention *r);

/* `spare` is as for kept_add. */
void retention_keep(struct retention *r, const struct launch_key *key, const char *path, uint64_t ended_wall_ms,
                    bool spare);
/* Removes the oldest ones that are over the bounds, and the evicted ones. */
void retention_sweep(struct retention *r, const struct room *room);
/* Drops the entry, and has the next sweep remove its directory. Returns false if the batch is full. */
bool retention_evict(struct retention *r, struct kept *k);
/* Masters that were rolled back issue launch IDs again. If `path` is the kept directory of another task, this removes
 * it and returns true. */
bool retention_vacate(struct retention *r, const char *path, const char *task_id);
/* Tells whether evicted directories are still on disk. */
bool retention_is_evicting(const struct retention *r);
/* Hands out a blank, if there is one. Spare directories become blanks as long as
 * somebody asks for them. */
bool retention_blank(struct retention *r, struct blank *ret);
/* What could not be removed, and why; NULL: nothing is left. */
const char *retention_stays(const struct retention *r);

#endif
