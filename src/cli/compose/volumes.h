/* SPDX-License-Identifier: Apache-2.0
 * Selects and deletes the volumes that Docker would delete. External volumes, host paths and the volumes that stand in
 * for relative bind mounts are never selected, and neither is one that a remaining service mounts. */
#ifndef CONCLAVE_CLI_COMPOSE_VOLUMES_H
#define CONCLAVE_CLI_COMPOSE_VOLUMES_H

#include "cli/compose/compose.h"
#include "cli/service/volume_find.h"

enum volume_scope {
    VOLUMES_ANONYMOUS, /* of the services */
    VOLUMES_MOUNTED,   /* also their named volumes */
    VOLUMES_OF_PROJECT /* also those of enabled services that were removed earlier */
};

int compose_volumes_select(struct compose *c, struct deployed_services services, enum volume_scope scope,
                           VolumeList **ret);
/* The services must be stopped or removed. `list` may be NULL. For `ret_trashed`, see volume_remove. */
int compose_volumes_delete(struct compose *c, const VolumeList *list, bool *ret_trashed);

#endif
