/* SPDX-License-Identifier: Apache-2.0
 * Carries out the leader's restore orders (proto/conclave/point_link.proto).
 *
 * Every step first makes sure that verified data is on this machine, so any step can follow a restart or a failover.
 * The data of a local volume is staged and then renamed into place. That of a replicated volume is copied through
 * DRBD. disk/restore_intent.h makes both safe against crashes.
 *
 *   restore.c        the set of restores, and what each does next
 *   restore_work.c   the copier processes and downloads that they run */
#ifndef CONCLAVE_AGENT_VOLUMES_RESTORE_H
#define CONCLAVE_AGENT_VOLUMES_RESTORE_H

#include "agent/volumes/copier/point_protocol.h"
#include "agent/volumes/copier/protocol.h"
#include "agent/volumes/points_private.h"

#define RESTORE_STEP(name) CONCLAVE__POINT_LINK__RESTORE_ORDER__STEP__##name

struct restore {
    struct queue in_all;
    const Conclave__PointLink__RestoreOrder *order;
    struct volume *volume; /* referenced */
    struct restore_intent intent;
    char staged[VOLUME_PATH_BYTES]; /* exists once the staged data is complete */
    Conclave__PointLink__Progress progress;
    char error[301];
    uint64_t retry_ms, waiting_ms; /* when it may continue after an error; since when it waits, or 0 */

    bool reserved; /* there is space for a download */
    bool verified; /* the point is on this machine, and is used without staging */
    bool fits;     /* RESTORE_FIT has succeeded */
    bool begun;    /* the intent of a local restore may be on disk */
    bool probed;   /* RESTORE_PROBE has run */

    struct copier *copier;
    struct receiver *receiver;
    struct backup_download *backup;
    enum restore_action action;         /* of `copier` */
    uint64_t scratch;                   /* the ID of the entry that the work writes; 0: none */
    void (*on_idle)(struct volumes *v); /* called when the work has ended */
};

/* Replaces the set of restores. The orders are borrowed until the next call, also after an error. */
int restores_take(struct volumes *v, Conclave__PointLink__RestoreOrder *const *orders, size_t count, struct err *err);
void restores_run(struct volumes *v);

/* ---- restore_work.c ---- */

int restore_copier_start(struct restore *r, enum restore_action action, struct err *err);
int restore_download_start(struct restore *r, struct err *err);
void restore_work_stop(struct restore *r);
void restore_step_done(struct restore *r);
/* INSTALL is retried instead, because the restore can no longer be abandoned. */
void restore_step_fail(struct restore *r, enum copier_status status, const char *why);
/* Returns the metadata for the data that the restore replaces. */
Conclave__Points__Point restore_replaced_describe(const struct restore *r);

#endif
