/* SPDX-License-Identifier: Apache-2.0
 * What a put of a service names outside of itself: secrets, service ports, and the services that it depends on. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_PUT_LINKS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_PUT_LINKS_H

#include "scheduler/state/services/services.h"

/* Gives each secret without a version its newest one. For a dry run it takes out the versions that would come next,
 * because a file is checked before its secrets are set. */
void put_secrets_settle(const struct state *state, Conclave__Log__ServicePut *put, bool dry_run);
/* Gives each port of an app that has no service port the one that it had, or else one that no other app has. */
void puts_ports_settle(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count);
/* ERR_EXISTS: a service would wait for itself after these puts. */
int puts_order_check(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err);

#endif
