/* SPDX-License-Identifier: Apache-2.0
 * The directory api/deployments accepts deployments, and carries them out on the leader.
 *
 *   api_deployments.c   the routes
 *   intent.c            checks and completes what a client submits
 *   deployer.c          gives each deployment its turn
 *   run.c               sends the steps of a deployment, one at a time
 *   phases.c            decides the next step
 *   switch_step.c       submits the definitions
 *   actions.c           starts and restarts services in the order of their dependencies
 *
 * A step is a call of an ordinary operation with the submitter's permissions, so it has the same checks, events and
 * audit record as a client's request. Its command also records the progress, which lets a new leader continue. */
#ifndef CONCLAVE_SCHEDULER_API_DEPLOYMENTS_DEPLOYER_H
#define CONCLAVE_SCHEDULER_API_DEPLOYMENTS_DEPLOYER_H

#include "scheduler/api/call.h"

/* `base` has the members that all calls share, and is copied. */
struct deployer *deployer_new(const struct call *base);
/* Stops the timer. Then run the loop, and call deployer_free. */
void deployer_close(struct deployer *deployer);
void deployer_free(struct deployer *deployer);
/* Call it after each command, and on each tick. */
void deployer_wake(struct deployer *deployer);
/* Forgets everything that is not in the state. Call it when a term ends. */
void deployer_reset(struct deployer *deployer);

#endif
