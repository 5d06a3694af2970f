/* SPDX-License-Identifier: Apache-2.0
 * Flags the volumes that are caches, which backups leave out. An agent reports a cache like a loaded volume, so only
 * the services tell them apart. The flag outlives the service. Only for the files of the pure core. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_CACHE_VOLUMES_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_CACHE_VOLUMES_H

#include "scheduler/state/state.h"

/* Scans all services once. Does nothing unless the cluster has a backup target. */
void cache_volumes_flag(struct state *state);

#endif
