/* SPDX-License-Identifier: Apache-2.0
 * Dependencies with the condition service_healthy on a service that has no health check. Such a service is healthy as
 * soon as it runs, so the leader lets a new version wait briefly for an exposed port (planner/waits/port_wait.h). Pure.
 * Only the leader's policy and readers use this, and apply does not. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_UNCHECKED_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_UNCHECKED_H

#include "scheduler/state/services/order.h"
#include "wire/routed_port.h"

/* Whether a copy is asked to report PORT_UNOPENED. */
bool spec_reports_unopened(const Conclave__Services__Spec *spec);
/* Whether the copy is healthy because of its image's HEALTHCHECK. `copy` may be NULL. */
bool copy_passes_image_check(const struct state *state, const struct version *version, const struct task *copy);

struct unchecked {
    bool applies;             /* The dependency is known to be such a one. */
    uint16_t unopened_port;   /* of a copy that listens on no exposed port; 0: there is no such copy */
    uint64_t started_wall_ms; /* of the newest such copy */
};

struct unchecked unchecked_find(const struct state *state, const struct version *version,
                                const Conclave__Services__Dependency *dependency);
/* Like order_wait, but once all conditions are met, a dependency with an unopened port is ORDER_PENDING. */
struct order_wait order_wait_with_ports(const struct state *state, const struct version *version);

#endif
