/* SPDX-License-Identifier: Apache-2.0
 * Adds the problems of sites to the services that ps, why and up show. A problem is information only: it changes
 * neither the status of a service nor the exit status of a command. */
#ifndef CONCLAVE_CLI_SERVICE_SITE_PROBLEMS_H
#define CONCLAVE_CLI_SERVICE_SITE_PROBLEMS_H

#include "cli/service/client.h"

/* Fills `site_problems` of each row, with one request. Masters that cannot respond leave it empty. */
void site_problems_ask(struct service_client *c, ServiceRow *const *rows, size_t count);
/* Prints the row's problems with their remedies. `label` names the service. */
void site_problems_print(const struct service_client *c, const ServiceRow *row, const char *label);
/* Warns about the sites of services that were just deployed. */
void site_problems_warn(struct service_client *c, struct compose_service *const *services, size_t count);

#endif
