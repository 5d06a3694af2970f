/* SPDX-License-Identifier: Apache-2.0
 * The data on the agent's disk that may be deleted to free space. It is deleted in this order, oldest first:
 *
 *   1. pushed images that the leader has declared surplus, and the remains of failed pushes
 *   2. cached images and files that no task has used for ten minutes
 *   3. large sandboxes of ended tasks
 *   4. the other cached images and files, such as an image that was just pulled for an update
 *   5. small sandboxes, which hold little but logs, and only if deleting them meets the demand
 *   6. restore points (agent/volumes/point_eviction.h), never for a mere margin
 *
 * Nothing else is reachable from here: no volume, no live task's sandbox, and no cache entry that a task has locked. */
#ifndef CONCLAVE_AGENT_ENGINE_RECLAIMABLE_H
#define CONCLAVE_AGENT_ENGINE_RECLAIMABLE_H

#include <uv.h>

#include "agent/engine/image_holds.h"
#include "agent/engine/retention.h"
#include "agent/store/store.h"
#include "agent/volumes/point_eviction.h"

struct reclaimable; /* opaque */

struct surplus_images { /* agent/images/images.h; all NULL if there are none */
    uint64_t (*bytes)(void *ctx);
    void (*release)(void *ctx);
    void *ctx;
};

struct reclaimable_options { /* all are borrowed */
    uv_loop_t *loop;
    struct store *store;
    const struct room *room;
    struct task_table *tasks;
    struct retention *retention;
    struct surplus_images surplus;
    struct point_evictor points;
};

struct shortfall {
    uint64_t bytes, inodes;
    bool partial;                      /* freeing less than that still helps */
    bool spare_caches;                 /* keep cached images and files */
    bool only_caches;                  /* they are on a different file system than the rest */
    uint64_t sandbox_age_ms;           /* keep younger sandboxes */
    const struct point_demand *points; /* NULL: keep all restore points */
};

struct reclaimable *reclaimable_new(const struct reclaimable_options *options); /* NULL without memory */
/* It frees itself when the loop has run. */
void reclaimable_close(struct reclaimable *r);

/* While a measurement or deletion is running, no other may be started. */
bool reclaimable_is_busy(const struct reclaimable *r);
/* Starts a measurement. Unless it is `complete`, it skips the sandboxes of successful batch tasks. */
void reclaimable_measure(struct reclaimable *r, bool complete);
/* Sets which images the next measurements hold (image_holds.h), and ends expired holds. Returns
 * whether a new measurement is due. This and the next function must not be called while busy. */
bool reclaimable_hold_images(struct reclaimable *r, struct image_needs needs);
/* Ends all holds, and returns whether there were any. */
bool reclaimable_release_images(struct reclaimable *r);
/* Updates store->reclaimable_bytes for the current restore points, which need no measurement. */
void reclaimable_recount(struct reclaimable *r);
/* Starts deleting from the first class that has data, and no more than the shortfall needs. Returns false if, according
 * to the last measurement, deleting would not help. */
bool reclaimable_delete(struct reclaimable *r, const struct shortfall *shortfall);
/* Whether evicting restore points could free this much in an emergency. */
bool reclaimable_has_points(const struct reclaimable *r, uint64_t bytes);

#endif
