/* SPDX-License-Identifier: Apache-2.0
 * Whether a caller may make a service mount shared storage or leave it, and write a volume. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_STORAGE_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_STORAGE_RIGHTS_H

#include "scheduler/state/services/services.h"
#include "wire/rights.h"

/* Judges the version that a put or a rollback wants; other commands pass. ERR_FORBIDDEN: a permission is missing.
 * ERR_EXISTS: the put would turn a volume on shared storage into an empty directory. */
int storage_change_check(const struct caller *caller, const struct state *state, const Conclave__Log__Command *command,
                         struct err *err);

#endif
