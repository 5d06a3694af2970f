/* SPDX-License-Identifier: Apache-2.0
 * The leader removes frameworks whose deadline has passed, and ends the tasks of removed frameworks. Both are
 * commands that apply checks again, so a repeated one does nothing. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_FRAMEWORKS_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_FRAMEWORKS_H

#include "scheduler/node/leader.h"

struct frameworks {
    struct leader *lead;
    bool sweeping;  /* a FrameworkSweep is in the log */
    uint32_t swept; /* the number of its framework */
};

/* Proposes one sweep after another, until all tasks of a removed framework are dealt with. */
void frameworks_sweep(struct frameworks *f, uint32_t framework);
/* On a current leader, every tick. */
void frameworks_tick(struct frameworks *f);

#endif
