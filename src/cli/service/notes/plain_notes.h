/* SPDX-License-Identifier: Apache-2.0
 * Reports where a plain file means something else than it does under Docker Compose. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_PLAIN_NOTES_H
#define CONCLAVE_CLI_SERVICE_NOTES_PLAIN_NOTES_H

#include "cli/service/client.h"
#include "services/body/tree.h"
#include "services/compose/stack.h"

/* Prints one note for each kind of difference, or with `brief` one for all. An override file that is ignored has
 * its own. `by_default`: the command line has named no file. */
void plain_notes_print(const struct service_client *c, const char *path, const struct tree *top,
                       const struct compose_file *file, const struct stack_host *host, bool by_default, bool brief);

#endif
