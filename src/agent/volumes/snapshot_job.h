/* SPDX-License-Identifier: Apache-2.0
 * The state of a snapshot order. snapshots.c changes it, and point_report.c reports it. */
#ifndef CONCLAVE_AGENT_VOLUMES_SNAPSHOT_JOB_H
#define CONCLAVE_AGENT_VOLUMES_SNAPSHOT_JOB_H

#include "agent/volumes/copier/capture_protocol.h"
#include "agent/volumes/snapshots.h"
#include "agent/volumes/volumes_private.h"

enum snapshot_state { SNAPSHOT_WAITING, SNAPSHOT_RUNNING, SNAPSHOT_DONE, SNAPSHOT_FAILED };

struct snapshot_item {
    const Conclave__PointLink__SnapshotOrder__Item *order;
    struct volume *volume;         /* referenced while the job runs */
    struct stored_point *previous; /* pinned while the job runs, or NULL */
    struct directory_identity directory;
    struct tree_size size;
};

struct snapshot_job {
    struct snapshot_job *next;
    struct volumes *owner;
    struct arena arena;
    const Conclave__PointLink__SnapshotOrder *order;
    enum snapshot_state state;
    int failure;
    struct err error;
    struct copier *copier;
    struct capture_report incoming; /* stays in place while `asked_ms` is set, because the copier waits */
    size_t incoming_len;
    uint64_t asked_ms;             /* when the copier asked for the writers; 0: it has its response */
    uint64_t held_ms, released_ms; /* `held_ms` is 0 unless new writers wait */
    bool frees_previous;           /* the second attempt: spares and earlier scheduled snapshots are no base */
    struct capture_report copied;
    size_t sealed, count;
    struct snapshot_item items[];
};

static inline const struct snapshot_job *snapshot_job_find(const struct volumes *v, uint64_t id) {
    const struct snapshot_job *job = v->snapshots;
    while (job && job->order->job != id)
        job = job->next;
    return job;
}

#endif
