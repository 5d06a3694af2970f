/* SPDX-License-Identifier: Apache-2.0
 * Asks whether an edit of a relative mount can reach the volume that was made of it, and says so if it cannot. The
 * agent decides again at the launch (agent/prepare/shipped_files.h), so no answer here can cost data. */
#ifndef CONCLAVE_CLI_SERVICE_SHIPPED_EDITS_H
#define CONCLAVE_CLI_SERVICE_SHIPPED_EDITS_H

#include "cli/service/client.h"
#include "services/compose/stack.h"

/* Returns whether the value would arrive, or has. `is_new`: the service has other files than these. */
bool shipped_edits_arrive(struct service_client *c, const char *role, const struct stack_value *value,
                          const char *service, bool is_new);

#endif
