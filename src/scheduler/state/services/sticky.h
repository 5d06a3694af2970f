/* SPDX-License-Identifier: Apache-2.0
 * Sticky sessions. The proxy can keep a client on one copy only if it gets the copies' addresses instead of the virtual
 * address. It polls for them, so a copy that leaves must keep serving until the next poll has taken effect. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_STICKY_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_STICKY_H

#include "scheduler/state/services/services.h"

#define STICKY_LEVEL 5

/* Whether the proxy gets the copies' addresses while this is the service's wanted version. */
bool version_is_sticky(const struct state *state, const struct version *version);
/* Returns how long a copy of this version keeps running after it has left service discovery. */
uint64_t version_drain_ms(const struct state *state, const struct version *version);

#endif
