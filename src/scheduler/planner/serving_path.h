/* SPDX-License-Identifier: Apache-2.0
 * Finds the services of a stack that its application does not need in order to serve, such as a backup service. Pure.
 *
 * Requests enter at the services that publish a port or have a route. These are needed, and so is everything that a
 * needed service refers to (services/spec/references.h) or is tied to (state/volumes/ties.h). If no entry refers to
 * another service, the file does not describe the application. Then every service counts as needed, except for a client
 * that nothing refers to. A service with "backup" in its name or image is needed only if a needed one refers to it. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_SERVING_PATH_H
#define CONCLAVE_SCHEDULER_PLANNER_SERVING_PATH_H

#include "base/bits.h"
#include "scheduler/state/services/services.h"

#define SERVING_PATH_SERVICES_MAX 64 /* In a larger stack, only the names are considered. */

/* Adds the numbers of such services in the stack of `member` to `ret`. It takes one pass over all services. */
void auxiliary_services_find(const struct state *state, const struct service *member, struct bits *ret);

#endif
