/* SPDX-License-Identifier: Apache-2.0
 * Restores the pushed images that no agent stores any longer. This replaces no data and only reads from the target, so
 * it needs neither a user's command nor a lease. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_IMAGE_RESTORES_H
#define CONCLAVE_SCHEDULER_BACKUPS_IMAGE_RESTORES_H

#include "scheduler/backups/agent_orders.h"

struct image_restores {
    struct backup_context *context;
    unsigned running;
    /* private */
    struct slab_table images;
    uint64_t cursor;
};

void image_restores_init(struct image_restores *restores, struct backup_context *context);
void image_restores_clear(struct image_restores *restores);
/* Starts the restores that are due, and lists those that are running. */
void image_restores_assign(struct image_restores *restores, uint64_t now_ms, struct assignments *ret);
void image_restores_status(struct image_restores *restores, uint32_t agent, const Conclave__BackupLink__Status *status);
const char *image_restores_error(const struct image_restores *restores, const struct image *image); /* or NULL */

#endif
