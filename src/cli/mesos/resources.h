/* SPDX-License-Identifier: Apache-2.0
 * Rewrites the --resources of Mesos, which may be JSON and may have a --default_role, as the text of an agent. */
#ifndef CONCLAVE_CLI_MESOS_RESOURCES_H
#define CONCLAVE_CLI_MESOS_RESOURCES_H

#include "cli/mesos/translation.h"
#include "wire/resources_use.h"

/* With a default role, what `given` does not name is taken from `host`, because that belongs to the role too. Amounts
 * are left to the agent to judge. ERR_INVALID for what the text cannot say. */
int resources_rewrite(struct arena *arena, const char *given, const char *default_role,
                      const struct resources_host *host, const char **ret, struct err *err);

#endif
