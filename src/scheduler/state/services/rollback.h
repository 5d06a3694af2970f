/* SPDX-License-Identifier: Apache-2.0
 * The version to which a rollback returns. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_ROLLBACK_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_ROLLBACK_H

#include "scheduler/state/services/services.h"

/* Goes back the way that the updates came, and passes over versions that a restart has only repeated. NULL: none. */
const struct version *service_rollback_target(const struct state *state, const struct service *service,
                                              const Conclave__Log__ServiceRollback *c);

#endif
