/* SPDX-License-Identifier: Apache-2.0
 * Chooses machines for some copies of one version. Pure.
 *
 * It looks at MACHINES_MAX agents at a time, so its cost does not grow with the cluster. The best one has the fewest
 * copies of the service. A tie goes to a machine that needs no offer rescinded. The next tie goes to one where the copy
 * did not last fail, and the last to the one with fewer tasks.
 * From the second failure in a row on, the machines of the last failures come last. Behind them come only machines
 * on which the copy would write the volume of another file. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_MACHINES_H
#define CONCLAVE_SCHEDULER_PLANNER_MACHINES_H

#include "scheduler/planner/planner.h"

#define MACHINES_MAX         256
#define MACHINES_RESCIND_MAX 16 /* agents whose offers are rescinded at a time */

/* What becomes of a machine that has room only if its offers end. */
enum offered { OFFERED_PASS_OVER, OFFERED_WAIT, OFFERED_RESCIND };

struct machines {
    unsigned looked, rescinded; /* agents */
    /* Set by the caller. For each agent, the monotonic time until which it takes only successors of old copies. */
    const struct slab_table *kept;
    /* private */
    const struct planner_view *view;
    const struct version *version;
    unsigned count;
    struct machine {
        const struct agent *agent;
        uint32_t copies, tasks; /* with those that are being launched */
        bool offered, foreign;
    } items[MACHINES_MAX];
};

/* Collects the machines that fit, from the agent behind *cursor on, and moves the cursor. `launching` has a uint32_t
 * for each agent with launches under way. */
void machines_collect(struct machines *m, const struct planner_view *view, const struct version *version,
                      const struct slab_table *launching, uint32_t *cursor);
/* The same for the one machine that is a slot's home. */
void machines_take_one(struct machines *m, const struct planner_view *view, const struct slot *slot,
                       const struct slab_table *launching, const struct agent *agent);
/* Returns the machine for the slot's next copy, and what that takes of it. NULL: there is none now. */
const struct agent *machines_choose(struct machines *m, const struct slot *slot, enum offered offered,
                                    struct resources *ret_taken);
/* Whether any machine fits, though it may be on offer. */
bool machines_left(const struct machines *m);

#endif
