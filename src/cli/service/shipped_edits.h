/* SPDX-License-Identifier: Apache-2.0
 * Asks whether an edit of a relative mount can reach the volume that was made of it, and says so if it cannot. The
 * agent decides again at the launch (agent/prepare/shipped_files.h), so no answer here can cost data. */
#ifndef CONCLAVE_CLI_SERVICE_SHIPPED_EDITS_H
#define CONCLAVE_CLI_SERVICE_SHIPPED_EDITS_H

#include "cli/service/client.h"
#include "services/compose/stack.h"

enum shipped_news {
    SHIPPED_SAME, /* the service has these files already, or does not exist */
    SHIPPED_EDIT, /* it has others */
    SHIPPED_FIRST /* it has none, because the directory was empty or missing */
};

/* Returns whether the value would arrive, or has. */
bool shipped_edits_arrive(struct service_client *c, const char *role, const struct stack_value *value,
                          const char *service, enum shipped_news news);

#endif
