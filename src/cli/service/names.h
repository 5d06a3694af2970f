/* SPDX-License-Identifier: Apache-2.0
 * Gives commands without operands the services of the Compose file in the current directory. */
#ifndef CONCLAVE_CLI_SERVICE_NAMES_H
#define CONCLAVE_CLI_SERVICE_NAMES_H

#include "cli/service/client.h"

struct service_names {
    const char *items[COMPOSE_FILE_SERVICES];
    size_t count;
    const char *source; /* of the file that gave the names, or NULL */
};

/* Appends the text of a file. */
int service_file_append(const char *path, struct buf *ret, struct err *err);
/* Returns the name of the Compose file in the current directory, or NULL. */
const char *service_file_usual(void);
/* Returns what the cluster calls a file: its key `name`, or "DIRECTORY/FILE". A pipe without `name` gives NULL. */
const char *service_file_source(struct service_client *c, const char *path, const struct compose_file *file);
/* Refuses a service that another file has applied: ERR_EXISTS. `view` and `source` may be NULL. */
int service_source_check(struct service_client *c, const ServiceView *view, const char *source, const char *advice);
/* Takes the operands, or without any those services of compose.yaml that exist. */
int service_names_find(struct service_client *c, char **operands, int count, struct service_names *ret);

#endif
