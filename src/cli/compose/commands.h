/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/compose implements Docker Compose's command line on top of the operations in cli/service and
 * cli/task. */
#ifndef CONCLAVE_CLI_COMPOSE_COMMANDS_H
#define CONCLAVE_CLI_COMPOSE_COMMANDS_H

#include "cli/term/usage.h"

/* Parses the flags before the subcommand, and runs its row of `all`. */
int compose_dispatch(const struct verbs *all, int argc, char **argv);

#endif
