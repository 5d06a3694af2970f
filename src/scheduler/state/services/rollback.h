/* SPDX-License-Identifier: Apache-2.0
 * The version to which a rollback returns, and the secrets that it would revert. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_ROLLBACK_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_ROLLBACK_H

#include "scheduler/state/services/services.h"

/* Goes back the way that the updates came, and passes over versions that a restart has only repeated. NULL: none. */
const struct version *service_rollback_target(const struct state *state, const struct service *service,
                                              const Conclave__Log__ServiceRollback *c);

#define SECRET_WARNING_BYTES 400

struct secret_rollback {
    const struct state *state;
    const char *role;
    const struct service *service; /* NULL if the rollback creates it */
    const Conclave__Services__Spec *target;
};

/* Returns the target with the secret versions that are in use now, for stored_spec_free, or NULL if it has them
 * already. Configs are not affected. */
Conclave__Services__Spec *rollback_secrets_keep(const struct secret_rollback *r);
/* Whether the target's secret `i` was rotated outside the stack's Compose file. If so, it writes a warning. */
bool rollback_reverts_secret(const struct secret_rollback *r, size_t i, char ret[SECRET_WARNING_BYTES]);

#endif
