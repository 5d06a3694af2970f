/* SPDX-License-Identifier: Apache-2.0
 * Decides which volume stores each relative mount. With ./data and ./data/public, the second is a subpath of the first
 * one's volume, so that each shows what is written to the other.
 *
 * Data never moves, so the cluster's volumes take precedence over the file: a path that already has a volume keeps it,
 * and any other path belongs to the nearest parent directory that has one, even if the file no longer mounts that
 * directory. Services of inactive profiles count too. */
#ifndef CONCLAVE_SERVICES_COMPOSE_NESTING_H
#define CONCLAVE_SERVICES_COMPOSE_NESTING_H

#include "services/compose/values.h"

struct nested_mount {
    const char *key;           /* of the volume or config, without the stack's name */
    bool nested;               /* the volume has subpaths; otherwise the next two members are NULL */
    const char *subpath;       /* NULL: the whole volume is mounted */
    struct stack_value *files; /* that this mount uploads to the volume, or NULL */
};

/* `source` is as the file has it. Adds a note if overlapping mounts cannot share their files. */
struct nested_mount stack_nesting_find(struct stack_reader *r, const struct tree_item *item, const char *source);
/* Labels each service with the links that its mounts have followed. Call it when all services are read. */
void stack_nesting_links_record(struct stack_reader *r);

#endif
