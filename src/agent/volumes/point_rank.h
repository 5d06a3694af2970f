/* SPDX-License-Identifier: Apache-2.0
 * Decides which restore points may be deleted to free disk space, and in which order. Pure.
 *
 * Spare copies go first, and the only copy of some data goes last. Only running tasks can displace an only copy of
 * another role. docs/reference/RESTORE-POINTS.md has the rules as a table. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_RANK_H
#define CONCLAVE_AGENT_VOLUMES_POINT_RANK_H

#include "agent/common/disk_room.h"

enum point_rank {
    RANK_SPARE,      /* the leader has marked it, because a backup has the same data */
    RANK_DUPLICATE,  /* likewise, because it is a mirror of a point on another machine */
    RANK_SUPERSEDED, /* a scheduled snapshot that has a newer one */
    RANK_ONLY_COPY,
    RANK_RECENT, /* an only copy that a user or an upload probably still needs */
};

struct point_facts {
    bool is_spare, is_duplicate;
    bool is_mirrored; /* It yields like an only copy, because its mirror may be evicted at any time, but goes first. */
    bool is_manual, is_scheduled, is_deployment; /* all false: it is the trash, replaced data or an export */
    bool has_successor;                          /* its volume has a newer snapshot with the same cause */
    bool awaits_upload;
    bool is_young; /* less than 24 hours old */
    /* relative to a demand */
    bool is_of_role;
    bool is_being_captured; /* a snapshot of its volume is running */
    bool is_being_replaced; /* that one is scheduled too */
};

enum point_rank point_rank(const struct point_facts *point);
/* Lower goes first. The role that causes a shortage gives up all of its only copies before another role gives one. */
unsigned point_eviction_order(const struct point_facts *point);
/* Unless the disk is full, when every point yields. */
bool point_yields_to(const struct point_facts *point, enum disk_purpose purpose);

#endif
