/* SPDX-License-Identifier: Apache-2.0
 * A *wish* is a change of the version or of the number of copies that a service is to have. From feature level 2 on, a
 * service remembers its last wishes, and whether the last one has come true. The planner uses none of it. Marathon's
 * API shows a pending wish as a deployment, and the earlier ones as the versions of an app. Pure.
 *
 *   wish      names the command that made the last one, so services that changed together have the same
 *   wishes    "WALL_MS:VERSION:COUNT ...", the newest first; the times fall strictly
 *   pending   it has not come true yet. A copy that ends later does not make it pending again */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_WISHES_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_WISHES_H

#include "scheduler/state/services/services.h"

#define WISHES_OF_APP 20 /* other services keep two */
#define WISHES_BYTES  (WISHES_OF_APP * 54)

struct past_wish {
    uint64_t wall_ms;
    uint64_t version; /* it may have been dropped */
    uint32_t count;   /* 0 for a service that was stopped */
};

/* Returns the value of `wish` for a position in the log. */
static inline uint64_t wish_number(uint64_t index, uint32_t n) {
    return index << 20 | (n & 0xfffff);
}

/* Returns how many there are. A service that has recorded none has one, with what is wanted now. */
size_t service_wishes(const struct state *state, const struct service *service, struct past_wish ret[WISHES_OF_APP]);
/* Whether the service has what is wanted of it at this moment. */
bool service_fulfilled(const struct state *state, const struct service *service);

#endif
