/* SPDX-License-Identifier: Apache-2.0
 * Deletes restore points to free disk space, oldest first. A point that is in use is never evicted.
 *
 * For 24 hours these points are protected: trashed volumes, data that a restore has set aside, and a volume's latest
 * deployment snapshot. They are evicted only for their own role, or to save running tasks from a full disk.
 * A snapshot that awaits its upload is protected from its own role too. */
#ifndef CONCLAVE_AGENT_VOLUMES_POINT_EVICTION_H
#define CONCLAVE_AGENT_VOLUMES_POINT_EVICTION_H

#include <stdbool.h>
#include <stdint.h>

struct volumes;

struct point_demand {
    bool emergency;                                        /* the disk is full, so no point is protected */
    bool (*is_of_role)(const void *ctx, const char *role); /* NULL: the demand belongs to no role */
    const void *ctx;
};

struct point_evictor { /* for the file system of the work directory; all NULL if there are no restore points */
    uint64_t (*bytes)(struct volumes *v, const struct point_demand *demand);
    /* Starts to delete one point. Returns false if none may be evicted. */
    bool (*evict)(struct volumes *v, const struct point_demand *demand);
    bool (*is_busy)(struct volumes *v);
    struct volumes *volumes;
};

struct point_evictor point_evictor_of(struct volumes *v);

#endif
