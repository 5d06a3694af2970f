/* SPDX-License-Identifier: Apache-2.0
 * Finds a service that a command is about to change, and keeps a name from meaning another thing than its user did. */
#ifndef CONCLAVE_CLI_SERVICE_NAMESAKES_H
#define CONCLAVE_CLI_SERVICE_NAMESAKES_H

#include "cli/service/client.h"

/* Does what service_need does. But beside a Compose file that has an image for this name, it refuses a service that is
 * not of that file. If the name is that of a stack, the error says how to give it to `command`, unless that is NULL. */
int service_need_own(struct service_client *c, const char *name, const char *command, ServiceView **ret);

#endif
