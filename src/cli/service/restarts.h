/* SPDX-License-Identifier: Apache-2.0
 * What `up` does about the copies of a stack that end, or are not to start. */
#ifndef CONCLAVE_CLI_SERVICE_RESTARTS_H
#define CONCLAVE_CLI_SERVICE_RESTARTS_H

#include "cli/service/client.h"

/* Release 0.2.0 gave no service the restart policy of Swarm, and ran a job with 0 replicas. If nothing else differs
 * from a service that may be from then, this takes the new reading back, and prints a note. */
void restarts_keep(const struct service_client *c, struct compose_service *service, const ServiceView *before);

struct ended_copies {
    unsigned finished, unsuccessful;
};
/* Counts the copies that have ended for good, and that a put of the same version starts again. `view` may be NULL. */
struct ended_copies restarts_count_ended(const ServiceView *view);
/* Call it after each put. Below feature level 3 such a put has changed nothing, so this restarts the service, and sets
 * the version that is then wanted. There it also notes a job that runs although it has 0 replicas. */
int restarts_ensure(struct service_client *c, const struct service_change *put, uint64_t *version);
/* Call it after a change of `before`. It starts a run of an awaited job that is left with a failure, unless the change
 * has started one. */
int restarts_run_ensure(struct service_client *c, const ServiceView *before);
/* Whether restarts_ensure may have something to do. From feature level 6 on, the leader does that. */
bool restarts_may_be_due(const struct service_change *put);

#endif
