/* SPDX-License-Identifier: Apache-2.0
 * Whether a caller may make a service mount shared storage. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_STORAGE_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_STORAGE_RIGHTS_H

#include "scheduler/state/services/services.h"
#include "wire/rights.h"

/* Judges the version that a put or a rollback wants; other commands pass. Returns 0 or ERR_FORBIDDEN. */
int storage_rights_check(const struct caller *caller, const struct state *state, const Conclave__Log__Command *command,
                         struct err *err);

#endif
