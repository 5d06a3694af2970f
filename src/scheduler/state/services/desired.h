/* SPDX-License-Identifier: Apache-2.0
 * The desired state of a service is its version and its number of copies. From feature level 2 on, a service remembers
 * its last desired states, and whether the newest has been reached. The planner uses none of it. Marathon's API shows
 * one that is pending as a deployment, and the earlier ones as the versions of an app. Pure.
 *
 * These are the fields of the service's record. `conclave state show` prints their names, so those cannot change.
 *
 *   wish      the number of the deployment. It names the command, so services that changed together have the same
 *   wishes    the desired states as "WALL_MS:VERSION:COUNT ...", the newest first; the times fall strictly
 *   pending   the newest is not reached yet. A copy that ends later does not make it pending again */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_DESIRED_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_DESIRED_H

#include "scheduler/state/services/services.h"

#define DESIRED_STATES_MAX 20 /* other services keep two */
#define DESIRED_TEXT_BYTES (DESIRED_STATES_MAX * 54)

struct desired_state {
    uint64_t wall_ms;
    uint64_t version; /* it may have been dropped */
    uint32_t count;   /* 0 for a service that was stopped */
};

/* Returns the value of `wish` for a position in the log. */
static inline uint64_t deployment_number(uint64_t index, uint32_t n) {
    return index << 20 | (n & 0xfffff);
}

/* Returns how many there are. A service that has recorded none has one, with what is wanted now. */
size_t service_desired_states(const struct state *state, const struct service *service,
                              struct desired_state ret[DESIRED_STATES_MAX]);
/* Whether the service has what is wanted of it at this moment. */
bool service_fulfilled(const struct state *state, const struct service *service);
/* Whether the service was stopped and started again since this copy was launched. `last` may be NULL. */
bool service_stopped_after(const struct state *state, const struct service *service, const struct task *last);

#endif
