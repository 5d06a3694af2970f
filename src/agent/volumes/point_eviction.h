/* SPDX-License-Identifier: Apache-2.0
 * Deletes restore points to free disk space, in the order of point_rank.h. A point that is in use is never evicted. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_EVICTION_H
#define CONCLAVE_AGENT_VOLUMES_POINT_EVICTION_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/common/disk_room.h"

struct volumes;

struct point_demand {
    bool emergency; /* the disk is full, so no point is protected */
    bool of_writes; /* running tasks are filling the disk; an emergency implies it */
    bool moves;     /* the point is to move to another machine instead */
    uint64_t bytes; /* that are missing; 0: unknown */
    enum disk_purpose purpose;
    bool (*is_of_role)(const void *ctx, const char *role); /* NULL: the demand belongs to no role */
    const void *ctx;
};

struct point_evictor { /* for the file system of the work directory; all NULL if there are no restore points */
    uint64_t (*bytes)(struct volumes *v, const struct point_demand *demand);
    /* Starts to delete one point, unless the shortage has just ended. Returns false if none may be evicted. */
    bool (*evict)(struct volumes *v, const struct point_demand *demand);
    bool (*is_busy)(struct volumes *v);
    struct volumes *volumes;
};

struct point_evictor point_evictor_of(struct volumes *v);

#endif
