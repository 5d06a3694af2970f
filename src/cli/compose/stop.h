/* SPDX-License-Identifier: Apache-2.0
 * Stops services, for every Compose command that does so. */
#ifndef CONCLAVE_CLI_COMPOSE_STOP_H
#define CONCLAVE_CLI_COMPOSE_STOP_H

#include "cli/compose/compose.h"
#include "cli/service/intent.h"

#define NO_TIMEOUT UINT64_MAX /* each service's stop_grace_period applies */

#define TIMEOUT_FLAG(target)                                                                                           \
    { "timeout,t", FLAG_U64, &(target), 0, 86400, false, "S", "seconds before SIGKILL (default: stop_grace_period)" }

/* Stops the services, dependents first, and waits for their copies to exit. It updates their views; that of a service
 * that was removed meanwhile is kept. */
int compose_stop(struct compose *c, struct deployed_services services, uint64_t timeout_s);
/* Converts --timeout to a grace period. NO_TIMEOUT stays as it is. */
uint64_t compose_grace_ms(uint64_t timeout_s);
void compose_grace_describe(struct intent *intent, uint64_t timeout_s);

#endif
