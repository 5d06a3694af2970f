/* SPDX-License-Identifier: Apache-2.0
 * Foresees an update that leaves a service without a copy, and the key that avoids it. Pure. */
#ifndef CONCLAVE_CLI_SERVICE_DOWNTIME_H
#define CONCLAVE_CLI_SERVICE_DOWNTIME_H

#include "services/spec/spec.h"

/* Returns why an update to this policy stops all `count` copies before a new one serves, or NULL if it does not. */
const char *downtime_cause(const struct policy *policy, uint32_t count);

#endif
