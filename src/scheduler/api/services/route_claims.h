/* SPDX-License-Identifier: Apache-2.0
 * Rejects a change that would give a stack a route of another role, and warns about duplicates within a role. This is
 * the leader's policy at every feature level; route_owners.h decides who receives the requests. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_ROUTE_CLAIMS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_ROUTE_CLAIMS_H

#include "scheduler/api/call.h"
#include "scheduler/api/volumes/volume_advice.h"

struct route_request {
    const char *role;
    const Conclave__Services__Spec *spec; /* that is to run */
    bool take;                            /* --take-route; the check clears it if there is nothing to take */
};

/* Each returns 0 or ERR_EXISTS. `warnings` may be NULL. */
int route_claims_check(const struct call *call, struct route_request *requests, size_t count,
                       struct volume_notes *warnings, struct err *err);
/* Also sets `take_route` in the puts that need it. */
int route_claims_check_puts(const struct call *call, Conclave__Log__ServicePut *const *puts, size_t count, bool take,
                            struct volume_notes *warnings, struct err *err);
/* Checks a rollback, or a restart or scaling that starts the service. Other commands pass. */
int route_claims_check_change(const struct call *call, const char *name, const Conclave__Log__Command *command,
                              struct volume_notes *warnings, struct err *err);

#endif
