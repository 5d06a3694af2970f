/* SPDX-License-Identifier: Apache-2.0
 * Chooses the machine onto which the volumes of a lost machine are restored. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_RECOVERY_PLACEMENT_H
#define CONCLAVE_SCHEDULER_PLANNER_RECOVERY_PLACEMENT_H

#include "scheduler/state/points/lost_volumes.h"

struct recovery_placement {
    Conclave__Log__VolumeRecover command; /* without a job ID; it points into the two arrays */
    uint64_t volumes[VOLUME_JOB_ITEMS_MAX], points[VOLUME_JOB_ITEMS_MAX];
    uint64_t bytes; /* the disk space that they need */
    struct data_obstacle obstacle;
};

/* Places the volume together with the others that its stack had on the same machine, because services may need several
 * of them at once. Only connected agents are candidates. Returns false and sets the obstacle if none fits. */
bool recovery_place(const struct state *state, const struct loss_preview *agents, const struct volume *lost,
                    struct recovery_placement *ret);

/* Chooses a machine for testing a backup that stores no volume of its stack, has the space for all of them, and can
 * start their writers now. Returns NULL if there is none. */
const struct agent *backup_test_place(const struct state *state, const struct loss_preview *agents,
                                      const struct point *backup);

#endif
