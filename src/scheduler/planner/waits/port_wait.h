/* SPDX-License-Identifier: Apache-2.0
 * Delays STEP_clear while a dependency without a health check opens its port (state/services/unchecked.h). A version
 * is cleared only once, so restarts and failovers never wait for a port. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_WAITS_PORT_WAIT_H
#define CONCLAVE_SCHEDULER_PLANNER_WAITS_PORT_WAIT_H

#include "scheduler/planner/private.h"

/* Call this when the conditions of the wanted version are met. If it returns true, ask again after POLL_MS. */
bool port_wait_holds(const struct planner *p, struct service_note *note, const struct service *service);
/* Whether the wanted version would have been cleared without this wait, and must now start whatever has become of its
 * dependencies since. */
bool port_wait_is_over(const struct planner *p, const struct service_note *note, const struct service *service);
/* Like port_wait_is_over, for a wait that this leader has not seen: a dependency can run and exit between two
 * visits, or during an election. */
bool port_wait_was_missed(const struct planner *p, struct service_note *note, const struct service *service);

#endif
