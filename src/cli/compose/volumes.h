/* SPDX-License-Identifier: Apache-2.0
 * Selects and deletes the volumes that Docker would delete. External volumes, host paths and the volumes that stand in
 * for relative bind mounts are never selected, and neither is one that a remaining service mounts. */
#ifndef CONCLAVE_CLI_COMPOSE_VOLUMES_H
#define CONCLAVE_CLI_COMPOSE_VOLUMES_H

#include "cli/compose/compose.h"
#include "cli/service/intent.h"
#include "cli/volume/remove.h"

enum volume_scope {
    VOLUMES_ANONYMOUS, /* of the services */
    VOLUMES_MOUNTED,   /* also their named volumes */
    VOLUMES_OF_PROJECT /* also those of enabled services that were removed earlier */
};

int compose_volumes_select(struct compose *c, struct deployed_services services, enum volume_scope scope,
                           VolumeList **ret);
/* Adds the volumes to the intent and to *removals, which begins as NULL. `list` may be NULL. */
void compose_volumes_describe(struct intent *intent, const VolumeList *list, struct volume_removal **removals);
/* Call it once the leader has deleted them. For `ret_trash_ms`, see volume_remove. */
int compose_volumes_report(struct intent *intent, const struct volume_removal *removals, uint64_t *ret_trash_ms);
/* Does both below feature level 6, and in a dry run. The services must be stopped or removed. */
int compose_volumes_delete(struct compose *c, const VolumeList *list, uint64_t *ret_trash_ms);

#endif
