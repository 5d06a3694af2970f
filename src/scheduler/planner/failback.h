/* SPDX-License-Identifier: Apache-2.0
 * Says when the replicas of a volume change their roles back after a failover. Pure. It needs feature level 4.
 *
 * That happens only for a slot that cannot start beside the new primary and could start beside the old one: it also
 * mounts a volume that has stayed there, or the new primary's machine has no room for it. A failback restarts the
 * volume's users, so it is tried at most once for each failover, and never if another user could not follow.
 *
 * The planner and `conclave why` both ask here. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_FAILBACK_H
#define CONCLAVE_SCHEDULER_PLANNER_FAILBACK_H

#include "scheduler/planner/placement.h"

#define FAILBACK_STABLE_MS 300000 /* The old primary must have been a current secondary for this long. */
#define FAILBACK_IDLE_MS   30000  /* This is enough if no task uses the volume, because nothing has to restart. */

enum failback_verdict {
    FAILBACK_NONE,        /* it would not help the slot, or has been tried */
    FAILBACK_NOT_CURRENT, /* the secondary cannot take over yet */
    FAILBACK_STRANDS,     /* `other` could not run beside the secondary */
    FAILBACK_RUN_ACTIVE,  /* a run of the job `other` uses the volume, and would not be cut short */
    FAILBACK_POSSIBLE     /* from `due_ms` on */
};

struct failback {
    enum failback_verdict verdict;
    const struct volume *volume;
    const struct agent *target; /* the secondary's machine */
    const struct service *other;
    uint64_t due_ms; /* cluster time */
};

/* Whether this misfit at the slot's home is a reason for a failback. One that passes by itself is not. */
bool failback_applies(enum misfit misfit);
/* The slot must have no copy, and be unable to start at `home`. It looks at every service unless the verdict is
 * FAILBACK_NONE or FAILBACK_NOT_CURRENT. */
struct failback failback_judge(const struct state *state, const struct slot *slot, const struct home *home);

#endif
