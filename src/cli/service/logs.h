/* SPDX-License-Identifier: Apache-2.0
 * conclave logs shows what the copies of a service wrote, each line with its copy. The output comes through a master,
 * because the caller may not reach the agents. */
#ifndef CONCLAVE_CLI_SERVICE_LOGS_H
#define CONCLAVE_CLI_SERVICE_LOGS_H

#include "cli/service/client.h"

/* Prints the last lines of a task, which often say why it failed. `task` may be NULL. */
void service_last_output(struct service_client *c, const ServiceRow *service, const char *task, FILE *out);

#endif
