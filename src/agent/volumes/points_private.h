/* SPDX-License-Identifier: Apache-2.0
 * What the files for restore points share with each other and with the rest of agent/volumes. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINTS_PRIVATE_H
#define CONCLAVE_AGENT_VOLUMES_POINTS_PRIVATE_H

#include "agent/volumes/points.h"
#include "agent/volumes/volumes_private.h"

#define POINTS_LEVEL       5
#define MIRRORS_LEVEL      6
#define POINTS_EVICTED_MAX 256

struct points {
    struct stored_point **table; /* sorted by ID */
    size_t count, capacity;
    bool incomplete;
    bool reflinks;
    uint64_t snapshot_space; /* as last reported; 0: unknown */

    struct arena *order_arena;
    const Conclave__PointLink__Orders *orders; /* the last ones, which outlast the link; NULL: none yet */
    bool orders_current;                       /* they are from the current link */
    struct hash128 reported;
    struct queue restores;
    struct mirrors *mirrors;
    struct mirror_failure *mirror_failures; /* a list */
    bool fetches_mirror;
    uint64_t next_victim;  /* the only copy that a tight disk would lose first, or 0 */
    uint64_t mirror_bytes; /* as last reported */

    struct copier *measurer;
    struct stored_point *measuring; /* pinned while `measurer` runs */
    struct buf sizes;               /* its output */

    uint64_t evicted[POINTS_EVICTED_MAX]; /* a ring */
    size_t evicted_total;
    char growing_role[ID_BYTES_MAX + 1];
    bool evicting;        /* the files of an evicted point are being deleted */
    uint64_t notice_hash; /* of the text that names the protected points */
};

/* ---- points.c ---- */

struct points *points_new(int work_fd);
void points_free(struct points *p);
/* Reads the table from disk, and discards entries that nothing needs. Only a starting agent may `recover`. */
void points_scan(struct volumes *v, bool recover);
/* Writes metadata that has changed. After a failure, the change lasts until the agent restarts. */
void points_metadata_save(const struct volumes *v, const struct stored_point *point);
void points_mark_damaged(const struct volumes *v, struct stored_point *point, const char *why);
/* Returns the next older or `newer` snapshot of the same volume, with which a snapshot may share files; or NULL. */
struct stored_point *points_neighbor(const struct points *p, const struct stored_point *point, bool newer);
/* Whether a reader or a restore needs the point. */
bool points_is_in_use(const struct volumes *v, const struct stored_point *point);
/* Returns new metadata that borrows from `volume`, and has the current time. */
Conclave__Points__Point points_describe(struct volume *volume, uint64_t id, Conclave__Points__Kind kind,
                                        Conclave__Points__Cause cause);

/* ---- point_orders.c and point_report.c ---- */

/* Carries out what can be done now. */
void point_orders_run(struct volumes *v);
/* Sends the report if it has changed. Returns false if the leader is missing a change. */
bool points_report(struct volumes *v);

/* ---- trash.c ---- */

/* Sets aside a little space for the trash entries of a full disk, unless that is done. */
void trash_reserve_fill(struct volumes *v);
/* Removes a local volume for an order with this mark. */
int trash_volume(struct volume *volume, const uint8_t mark[16], struct err *err);
/* As replicas_options.trash_describe. */
void trash_describe_replica(void *ctx, const struct replica_remains *remains, struct point_file *ret);
/* As replicas_options.has_discarded. */
bool trash_has_discarded(void *ctx, const struct replica_view *view);

/* ---- point_sizes.c and point_eviction.c ---- */

void point_sizes_run(struct volumes *v);
void point_sizes_stop(struct volumes *v);
bool points_is_spare(const struct points *p, const Conclave__Points__Point *m);
/* Whether the point is not in use, and no earlier deletion may yet free enough. */
bool point_may_be_evicted(const struct volumes *v, const struct stored_point *point);
/* If that is so, starts to delete the point for its space. */
bool point_evict(struct volumes *v, struct stored_point *point);
/* Watches the file systems that the reclaimer does not, and updates the list of protected points for error messages. */
void point_eviction_run(struct volumes *v);

#endif
