/* SPDX-License-Identifier: Apache-2.0
 * Has agents save the registry images of services (state/backups/saved_images.h), and records the results. Nothing else
 * is in the log, so a new leader starts unfinished downloads again. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_IMAGE_SAVES_H
#define CONCLAVE_SCHEDULER_BACKUPS_IMAGE_SAVES_H

#include "scheduler/backups/context.h"

#define IMAGE_SAVES_MAX 4 /* at one time, each in another role */

struct image_save {
    uint64_t version; /* 0: the entry is free */
    uint64_t id, role_hash;
    uint64_t run;                   /* the latest backup run when it began */
    bool is_wanted;                 /* in the current scan */
    uint32_t agent;                 /* that has finished the download, or 0 */
    uint64_t report_until_ms;       /* by which that agent must have reported the image */
    char digest[IMAGE_DIGEST_TEXT]; /* likewise */
};

struct image_saves { /* private */
    struct backup_context *context;
    struct image_save running[IMAGE_SAVES_MAX];
    struct slab_table failures; /* by version */
    uint64_t cursor, scan_ms;
    struct backup_saves counted; /* so far in the current scan */
};

void image_saves_init(struct image_saves *saves, struct backup_context *context);
void image_saves_clear(struct image_saves *saves);
/* Examines the next slice of the services, and updates the policy's `saves` at the end of a scan. Call it only when no
 * proposal is pending. */
void image_saves_tick(struct image_saves *saves, uint64_t now_ms);

#endif
