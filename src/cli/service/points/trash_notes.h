/* SPDX-License-Identifier: Apache-2.0
 * Tells the user when `up` starts a service on an empty volume whose earlier data is in the trash. */
#ifndef CONCLAVE_CLI_SERVICE_POINTS_TRASH_NOTES_H
#define CONCLAVE_CLI_SERVICE_POINTS_TRASH_NOTES_H

#include "cli/service/points/protection.h"

int trash_notes_print(struct service_client *c, struct planned_services services, const char *role);

#endif
