/* SPDX-License-Identifier: Apache-2.0
 * Sorts the services of a command that changes them one by one. The masters keep the order of depends_on only among the
 * changes that they know of. */
#ifndef CONCLAVE_CLI_SERVICE_SEQUENCE_H
#define CONCLAVE_CLI_SERVICE_SEQUENCE_H

#include "cli/service/client.h"

/* Puts each service behind those that it depends on, or with `reverse` before them. `names` are moved with `views`, of
 * which some may be NULL. */
void services_sequence(const char **names, ServiceView **views, size_t count, bool reverse);

#endif
