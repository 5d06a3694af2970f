/* SPDX-License-Identifier: Apache-2.0
 * Carries out the leader's snapshot orders. A copier (copier/capture.h) copies the files and pauses the writers. This
 * module checks the volumes before and afterwards, names the writers, and publishes the result. */
#ifndef CONCLAVE_AGENT_VOLUMES_SNAPSHOTS_H
#define CONCLAVE_AGENT_VOLUMES_SNAPSHOTS_H

#include <stdbool.h>

#include "conclave/point_link.pb-c.h"

struct volumes;

/* Replaces the list of orders, and cancels the snapshots that it omits. The orders are copied. */
void snapshot_orders_take(struct volumes *v, Conclave__PointLink__SnapshotOrder *const *orders, size_t n);
/* Starts waiting snapshots, and ends those whose volumes have moved or failed over. */
void snapshots_run(struct volumes *v);
/* Whether a scheduled snapshot of the point's volume is running, which an earlier scheduled one must not block. */
bool snapshots_replace(const struct volumes *v, const Conclave__Points__Point *point);
/* Updates, for the report, the bytes that a scheduled snapshot could take after the evictions that it permits. */
void snapshots_space_update(struct volumes *v);

#endif
