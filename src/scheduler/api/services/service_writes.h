/* SPDX-License-Identifier: Apache-2.0
 * Turns a request that changes a service or a job into a command of the log. Only the leader gets here. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_SERVICE_WRITES_H
#define CONCLAVE_SCHEDULER_API_SERVICES_SERVICE_WRITES_H

#include "services/body/compose.h"
#include "scheduler/api/call.h"

/* Copies the name of the service from the path. Returns false after a 400 response if the name is invalid. */
bool call_service_name(const struct call *call, char ret[SERVICE_NAME_MAX + 1]);

/* Makes one put of a ServicePutAll, which borrows from `s` and `source`, and checks the caller's rights.
 * volume_puts_check and put_links.h have what is left to do when all are made. */
int service_put_make(const struct call *call, const struct compose_service *s, char *source,
                     Conclave__Log__ServicePut *ret, struct err *err);
/* Tells a new version that its maker may run as root. That matters only beside an image and a user of the agents. */
void root_right_note(const struct call *call, const char *name, Conclave__Log__Command *command);

/* Completes a definition from the stored service of that name, if any, and from the feature level. */
int service_defaults_settle(const struct state *state, const char *name, Conclave__Services__Spec *spec,
                            struct arena *arena, struct err *err);

#endif
