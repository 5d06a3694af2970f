/* SPDX-License-Identifier: Apache-2.0
 * Downloads a volume's backup into a staged restore point entry (points.h). */
#ifndef CONCLAVE_AGENT_VOLUMES_BACKUP_DOWNLOAD_H
#define CONCLAVE_AGENT_VOLUMES_BACKUP_DOWNLOAD_H

#include <stdint.h>

#include "agent/volumes/copier/protocol.h"
#include "base/err.h"

struct backup_download;
struct volume;

struct backup_download_events { /* The handle is invalid after either of the last two. */
    void (*progress)(void *ctx, uint64_t bytes);
    /* The caller now owns the staged entry with this ID. Its files are neither checked nor synced. */
    void (*downloaded)(void *ctx, uint64_t entry);
    void (*failed)(void *ctx, enum copier_status status, const char *why);
};

/* Uses the repository that the current orders name for the volume's role. No event comes from inside a call. */
int backup_download_start(struct volume *volume, char *snapshot, const struct backup_download_events *events, void *ctx,
                          struct backup_download **ret, struct err *err);
/* No event follows. The entry is deleted once restic has exited, because restic would otherwise create it again. */
void backup_download_stop(struct backup_download *download);

#endif
