/* SPDX-License-Identifier: Apache-2.0
 * The leader's policy for the services that an `up` does not change. It is not in the client, so that it also applies
 * to the clients of earlier releases. Call these when the specifications are as they would be stored. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_UNCHANGED_PUTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_UNCHANGED_PUTS_H

#include "scheduler/api/call.h"

/* The clients of different releases derive different defaults from the same file, such as the restart policy. A
 * lower x-size changes no volume. If nothing else differs, the put gets the stored specification, so that no copy is
 * replaced. */
void stored_defaults_keep(const struct call *call, struct arena *arena, Conclave__Log__ServicePut *put);

/* The CLI asks to protect all unchanged services from earlier deployments. This grants that only to an `up` that builds
 * or that brings a new commit, and not for a service that it includes only as a dependency of a changed one. */
void protections_settle(const struct call *call, Conclave__Log__ServicePut *const *puts, size_t count);

#endif
