/* SPDX-License-Identifier: Apache-2.0
 * The end of a restore job that replaces the volumes of a lost machine. */
#ifndef CONCLAVE_SCHEDULER_APPLY_POINTS_RECOVERY_END_H
#define CONCLAVE_SCHEDULER_APPLY_POINTS_RECOVERY_END_H

#include "scheduler/apply/apply.h"
#include "scheduler/state/points/volume_jobs.h"

/* After a failure, the services wait for the lost volumes again. After a success, migrations that are newer than the
 * data run again. Call it before the job releases its volumes. It does nothing for other restore jobs. */
void recovery_end(struct apply *a, const struct volume_job *job, bool failed);

#endif
