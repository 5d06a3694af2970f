/* SPDX-License-Identifier: Apache-2.0
 * Rejects a service with x-failover that could not survive the loss of a machine, whatever the cluster does. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_FAILOVER_CHECK_H
#define CONCLAVE_SCHEDULER_API_SERVICES_FAILOVER_CHECK_H

#include "scheduler/api/volumes/volume_advice.h"
#include "services/spec/spec.h"

/* Reads the put's policy, with the volumes that the stored version has learned. False: the specification is invalid. */
bool put_policy_predict(const struct state *state, const Conclave__Log__ServicePut *put, struct policy *ret);

/* Returns ERR_EXISTS with the remedy. An obstacle that the stored version has too is left to the alarm, so that a stack
 * can still be deployed in a cluster that has lost machines. `notes` may be NULL. */
int failover_check(const struct state *state, const Conclave__Log__ServicePut *put, struct volume_notes *notes,
                   struct err *err);
/* The same for each of several puts. The error begins with the name of the put. */
int failover_check_puts(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                        struct err *err);

#endif
