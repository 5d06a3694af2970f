/* SPDX-License-Identifier: Apache-2.0
 * A deployment may arrive before the `image push` of its tag. Pure.
 *
 * The leader then delays the new version's copies, because their failed pulls would fail the update. A stack deployment
 * that is not atomic waits up to its update deadline: `up` has already rejected the updates that must not wait. Any
 * other update waits only PUSH_GRACE_MS, so that a mistyped tag still fails quickly. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_WAITS_PUSH_WAIT_H
#define CONCLAVE_SCHEDULER_PLANNER_WAITS_PUSH_WAIT_H

#include "scheduler/state/services/service_steps.h"

#define PUSH_GRACE_MS 5000

enum push_wait {
    PUSH_NOT_AWAITED,
    PUSH_EXPECTED, /* within PUSH_GRACE_MS of the deployment */
    PUSH_LATE      /* still awaited, and reported as a problem */
};

/* Examines the service's wanted version. This may scan all images. */
enum push_wait push_wait_of(const struct state *state, const struct service *service, uint64_t wall_ms);
/* Whether this step of the slot is delayed while a push is awaited. */
bool push_wait_delays(const struct state *state, const struct slot *slot, enum step step);

#endif
