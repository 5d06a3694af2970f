/* SPDX-License-Identifier: Apache-2.0
 * Puts the cause that blocks a service ahead of lesser problems in its diagnosis. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_BLOCKERS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_BLOCKERS_H

#include "scheduler/reader/services/diagnosis.h"

/* Adds what a replacement waits for, or why a service that also lacks capacity has no healthy copy. */
void blocker_say(const struct view *view, struct diagnosis *d);
/* Adds invalid proxy labels, a closed port and a lost route, and sets `port_problem` and `port_pending`. */
void routes_say(const struct view *view, struct diagnosis *d);
/* Reports what keeps a service with x-failover from surviving the loss of a machine. Requires `view->risks`. */
void failover_say(const struct view *view, struct diagnosis *d);

#endif
