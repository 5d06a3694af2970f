/* SPDX-License-Identifier: Apache-2.0
 * The directory api/points serves restore points, volume jobs and x-backup settings. This header has what the handlers
 * share. Reading or changing any of them requires the same permission as the volume. */
#ifndef CONCLAVE_SCHEDULER_API_POINTS_POINT_CALLS_H
#define CONCLAVE_SCHEDULER_API_POINTS_POINT_CALLS_H

#include "scheduler/api/call.h"
#include "scheduler/reader/volumes/point_rows.h"

/* Returns the restore point in the argument `point`, or NULL after a 404 response. */
const struct point *call_point(const struct call *call);
/* If the point's machine is not connected but a mirror's is, proposes that the mirror takes over, and returns true. The
 * caller then asks its client to try again. */
bool point_failover_request(const struct call *call, const struct point *point);
uint64_t volume_job_id_new(void);

#endif
