/* SPDX-License-Identifier: Apache-2.0
 * Reads the query parameters that tie a service change to a deployment (state/services/stacks.h). */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_DEPLOYMENT_QUERY_H
#define CONCLAVE_SCHEDULER_API_SERVICES_DEPLOYMENT_QUERY_H

#include "scheduler/api/call.h"

/* Sets *ret to NULL if the request has no ticket. Checks that the caller may remove the replaced services. */
int deployment_query_read(const struct call *call, struct arena *arena, Conclave__Log__Deployment **ret,
                          struct err *err);
/* Does the same, and attaches the result to the puts, together with no_deps=, no_start= and no_fallback=. */
int deployment_query_attach(const struct call *call, struct arena *arena, Conclave__Log__ServicePut *const *puts,
                            size_t count, struct err *err);

#endif
