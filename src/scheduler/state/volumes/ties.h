/* SPDX-License-Identifier: Apache-2.0
 * Finds the services of a stack that must run on one machine. Pure.
 *
 * Two services are tied if they share a named volume or a network namespace, or if one writes a host path that the
 * other mounts. The masters derive this from the wanted versions, so no service changes when another one comes. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_TIES_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_TIES_H

#include "scheduler/state/volumes/volumes.h"

struct ties {
    const struct state *state;
    const struct service **services; /* the one that was asked for, then those found so far, then the candidates */
    size_t next, found, count;
};

void ties_init(struct ties *ties, const struct state *state, const struct service *service);
/* Returns the service itself, and then those tied to it, also through others. The nearest come first.
 * NULL is the end. */
const struct service *ties_next(struct ties *ties);
void ties_done(struct ties *ties);

/* Whether the two services of a stack are tied directly. */
bool services_are_tied(const struct state *state, const struct service *a, const struct service *b);
/* Whether the first service shares the network of the second. */
bool service_is_guest_of(const struct state *state, const struct service *guest, const struct service *host);

#endif
