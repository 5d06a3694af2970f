/* SPDX-License-Identifier: Apache-2.0
 * Keeps the expected effects of a roll or an upgrade from firing alerts and entering the incident history. This applies
 * only while the operation holds hosts, so whatever is still wrong afterward fires. An alert that is already open stays
 * open. */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_PLANNED_EFFECTS_H
#define CONCLAVE_SCHEDULER_NOTIFY_PLANNED_EFFECTS_H

#include "scheduler/node/parts.h"

/* Rewrites a list of struct problem. */
void planned_effects_mute(const struct master_parts *parts, struct buf *problems);

#endif
