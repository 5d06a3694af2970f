/* SPDX-License-Identifier: Apache-2.0
 * Keeps the proxy and the floating IP from adopting what a tenant of their role has written under their names. The
 * client checks this too, but cannot exclude a change after its check, and takes no part in a rollback. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_PROXY_INPUTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_PROXY_INPUTS_H

#include "scheduler/api/call.h"

/* Returns ERR_EXISTS, and names the user, if the put would give either of them a tenant's secret or image for the first
 * time, or make the proxy share its volume with a tenant's service. The argument `adopt` permits that.
 * Other services pass. */
int proxy_inputs_check(const struct call *call, const Conclave__Log__ServicePut *put, struct err *err);

/* A rollback makes its caller the author of what it restores. Returns ERR_EXISTS if it would thereby bring a tenant's
 * service back into either stack under a privileged user's name. `author` made the revision, and may be "". */
int proxy_rollback_check(const struct call *call, const Conclave__Log__ServicePut *put, const char *author,
                         struct err *err);

#endif
