/* SPDX-License-Identifier: Apache-2.0
 * Raises the alarms about missing and changed disks from the notes of the preparers (common/mount_records.h). */
#ifndef CONCLAVE_AGENT_MOUNT_WATCH_H
#define CONCLAVE_AGENT_MOUNT_WATCH_H

#include "agent/link/hello.h"

/* Records the mount points of running tasks, which an earlier release may have started. */
void mount_watch_adopt(const struct store *store, const struct engine *engine);
/* Updates the profile's alarms, and returns whether they have changed. */
bool mount_watch_tick(const struct store *store, struct agent_profile *profile);

#endif
