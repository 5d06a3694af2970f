/* SPDX-License-Identifier: Apache-2.0
 * The agent's table of restore points. disk/point_place.h describes how they are stored. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINTS_H
#define CONCLAVE_AGENT_VOLUMES_POINTS_H

#include "agent/volumes/disk/point_place.h"
#include "conclave/point_link.pb-c.h"

struct volume;
struct volumes;

struct stored_point { /* valid until the event loop continues, or for as long as it is pinned */
    Conclave__Points__Point *metadata;
    char path[VOLUME_PATH_BYTES]; /* of its entry, relative to the work directory */
    bool is_image;
    bool on_work_disk;  /* it is on the work directory's file system */
    bool measured;      /* its sizes are up to date */
    bool seen;          /* by the current scan */
    unsigned pins;      /* readers; a pinned point is neither deleted nor evicted */
    unsigned weak_pins; /* those of the pins that send a mirror, which an eviction interrupts */
    bool is_sealed;     /* its entry has a manifest, so it was copied and not renamed */
    uint64_t loaded_ms;
    uint64_t rescue_until_ms; /* point_awaits_rescue; 0: it does not wait for a move */
    bool is_rescue_ordered;
    struct arena arena;
};

/* These return NULL if there is no such point. */
struct stored_point *points_find(const struct volumes *v, uint64_t id);
/* Returns the newest undamaged snapshot with the volume's role and name. It may have another mark. */
struct stored_point *points_latest_snapshot(const struct volume *volume);
/* Returns a descriptor of the entry, or an error. */
int points_entry_open(const struct volumes *v, const struct stored_point *point, struct err *err);

/* Creates an entry with empty POINT_DATA and POINT_NOTES directories, in place of an earlier one with this ID. Returns
 * its descriptor, or an error. A restart of the agent deletes it. */
int points_stage(const struct volume *volume, uint64_t id, struct err *err);
void points_unstage(const struct volume *volume, uint64_t id);
/* Turns the staged entry `metadata->id` into a point, and copies the metadata. The caller has synced the files. */
int points_publish(const struct volume *volume, const Conclave__Points__Point *metadata, struct err *err);
/* The point must not be pinned. */
int points_delete(struct volumes *v, struct stored_point *point, struct err *err);

#endif
