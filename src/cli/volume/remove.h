/* SPDX-License-Identifier: Apache-2.0
 * Removes a volume, for `volume rm` and the Compose commands. */
#ifndef CONCLAVE_CLI_VOLUME_REMOVE_H
#define CONCLAVE_CLI_VOLUME_REMOVE_H

#include "cli/service/volume_find.h"

/* Warns and returns true if the volume's machine is known to have a full disk, where the trash does not last. */
bool volume_full_disk_warn(struct service_client *c, const VolumeRow *v);
/* Waits for the removal, and prints the result and how to undo it. If the data goes to the trash, it sets
 * *ret_trash_ms, which may be NULL, to how long it stays there. ERR_EXISTS: the volume is in use. */
int volume_remove(struct service_client *c, const VolumeRow *v, uint64_t *ret_trash_ms);

/* The parts of volume_remove before and after its request, for a removal that the leader carries out. */
struct volume_removal {
    const VolumeRow *volume;
    const char *earlier; /* private */
    bool was_full;
};
struct volume_removal volume_removal_prepare(struct service_client *c, const VolumeRow *v);
/* `changed` is NULL if the response was lost. */
int volume_removal_report(struct service_client *c, const struct volume_removal *removal,
                          const Conclave__Catalog__VolumeChanged *changed, uint64_t *ret_trash_ms);

/* Returns 0 once a removed volume is no longer listed, 1 if its agent is unreachable or too slow, or an error. */
int volume_removal_await(struct service_client *c, const VolumeRow *v);

#endif
