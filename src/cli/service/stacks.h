/* SPDX-License-Identifier: Apache-2.0
 * Shows stacks: conclave stack ls and stack show. */
#ifndef CONCLAVE_CLI_SERVICE_STACKS_H
#define CONCLAVE_CLI_SERVICE_STACKS_H

#include "cli/service/client.h"

/* Prints the services of a stack, and then its volumes. */
int stack_print(struct service_client *c, const char *name);

#endif
