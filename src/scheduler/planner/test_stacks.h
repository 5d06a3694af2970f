/* SPDX-License-Identifier: Apache-2.0
 * Removes the temporary stacks of conclave backup test. Pure.
 *
 * The command holds a lease in the x-backup setting of its stack, and ends it when it is done. If the command is
 * killed, the lease expires. The leader then removes the services, the volumes and finally the settings. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_TEST_STACKS_H
#define CONCLAVE_SCHEDULER_PLANNER_TEST_STACKS_H

#include "scheduler/planner/point_policy.h"

/* Proposes the next steps for one expired stack. `cursor` is 0 at first, and lets the stacks take turns. */
void test_stacks_expire(const struct point_policy *policy, const struct state *state, uint64_t wall_ms,
                        uint64_t *cursor);

#endif
