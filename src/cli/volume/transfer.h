/* SPDX-License-Identifier: Apache-2.0
 * What conclave volume save, load and give share. */
#ifndef CONCLAVE_CLI_VOLUME_TRANSFER_H
#define CONCLAVE_CLI_VOLUME_TRANSFER_H

#include <stdio.h>

#include "cli/service/volume_find.h"
#include "cli/term/transfer_progress.h"

#define TRANSFER_SILENCE_MS 150000 /* longer than a master waits for the agent, so that its reason arrives */

/* Writes a volume as a tar archive (save.c). The archive is complete only if this returns 0. */
int volume_download(const struct options *o, const VolumeRow *volume, FILE *out, struct err *err);
/* Copies a volume to another role on the same machine, and waits until the masters list the result (load.c). */
int volume_copy_to_role(const struct options *o, const VolumeRow *volume, const char *role, struct err *err);

#endif
