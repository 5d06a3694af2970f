/* SPDX-License-Identifier: Apache-2.0
 * Finds the services that a command means: those of the Compose file in the current directory, or those of a stack by
 * their names in its file. */
#ifndef CONCLAVE_CLI_SERVICE_NAMES_H
#define CONCLAVE_CLI_SERVICE_NAMES_H

#include "cli/service/client.h"

struct service_names {
    const char *items[COMPOSE_FILE_SERVICES];
    size_t count;
    const char *source; /* of the file that gave the names, or NULL */
};

/* Refuses a service that another file has applied: ERR_EXISTS. `view` and `source` may be NULL. */
int service_source_check(struct service_client *c, const ServiceView *view, const char *source, const char *advice);
/* Takes the operands, or without any those services of compose.yaml, or of the stack of -p, that exist. */
int service_names_find(struct service_client *c, char **operands, int count, struct service_names *ret);

#endif
