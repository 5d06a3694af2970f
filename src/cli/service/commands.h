/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/service has the commands for services and jobs, and the client that they share with those for
 * volumes. */
#ifndef CONCLAVE_CLI_SERVICE_COMMANDS_H
#define CONCLAVE_CLI_SERVICE_COMMANDS_H

#include "cli/client/options.h"

/* `other` explains a name that no service has, or returns false and prints nothing.
 * `past` handles --at, and returns as the functions of a service client do. */
struct service_client;
int why_run(int argc, char **argv, bool (*other)(const struct options *o, const char *name),
            int (*past)(struct service_client *c, const char *name, const char *when));

/* For the help of several commands. */
#define OF_THE_FILE "If no service is specified, the command applies to the services in compose.yaml."

#endif
